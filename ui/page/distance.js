// Network coordinates: round-trip time estimates, and the geometry of the node map.

/** @typedef {{Vec: number[], Height: number, Adjustment: number, Error: number}} Coordinate */

/** Returns the estimated round-trip time in seconds, as computed by praetor rtt.
 * @param {Coordinate} a @param {Coordinate} b */
export function roundTrip(a, b) {
  const squares = a.Vec.reduce((sum, x, i) => sum + (x - b.Vec[i]) ** 2, 0)
  const unadjusted = Math.sqrt(squares) + a.Height + b.Height
  const adjusted = unadjusted + a.Adjustment + b.Adjustment
  return adjusted > 0 ? adjusted : unadjusted
}

/** Projects points onto their two principal components, which preserves their distances as well as a
 * plane can. The result is deterministic.
 * @param {number[][]} points @returns {[number, number][]} centered on the origin, in the same unit */
export function projectToPlane(points) {
  if (points.length === 0) return []
  const centroid = points[0].map((_, i) => points.reduce((sum, p) => sum + p[i], 0) / points.length)
  let residuals = points.map(p => p.map((x, i) => x - centroid[i]))
  const axes = [0, 1].map(() => {
    const axis = principalAxis(residuals)
    const projection = residuals.map(p => dot(p, axis))
    residuals = residuals.map((p, n) => p.map((x, i) => x - projection[n] * axis[i]))
    return projection
  })
  return points.map((_, n) => [axes[0][n], axes[1][n]])
}

/** Returns the radii of the map's rings: at most four round numbers, up to farthest.
 * @param {number} farthest @returns {number[]} */
export function rings(farthest) {
  if (!(farthest > 0)) return []
  const power = 10 ** Math.floor(Math.log10(farthest / 2))
  const step = [1, 2, 5, 10].map(n => n * power).find(n => farthest / n <= 4.5) ?? farthest
  return Array.from({length: Math.floor(farthest / step)}, (_, i) => (i + 1) * step)
}

/** Positions a label above, below, right or left of each point so that no labels overlap. The position
 * is null if there is no room.
 * @param {{x: number, y: number}[]} points @param {string[]} names @param {number} fontSize the font size
 * @returns {({x: number, y: number} | null)[]} the center of each label's baseline */
export function placeLabels(points, names, fontSize) {
  const occupied = points.map(({x, y}) => ({left: x - 8, right: x + 8, top: y - 8, bottom: y + 8}))
  return points.map(({x, y}, i) => {
    const half = names[i].length * fontSize * 0.3
    for (const [dx, dy] of [[0, -12], [0, fontSize + 10], [half + 12, fontSize / 3], [-half - 12, fontSize / 3]]) {
      const box = {left: x + dx - half, right: x + dx + half, top: y + dy - fontSize, bottom: y + dy + fontSize / 4}
      if (occupied.some(other => box.left < other.right && other.left < box.right && box.top < other.bottom && other.top < box.bottom)) continue
      occupied.push(box)
      return {x: x + dx, y: y + dy}
    }
    return null
  })
}

/** Finds the direction of greatest variance by power iteration.
 * @param {number[][]} points centered on the origin @returns {number[]} a unit vector */
function principalAxis(points) {
  let axis = points[0].map((_, i) => 1 / (i + 1))
  for (let round = 0; round < 30; round++) {
    const next = axis.map(() => 0)
    for (const p of points) {
      const projection = dot(p, axis)
      p.forEach((x, i) => (next[i] += projection * x))
    }
    const length = Math.sqrt(dot(next, next))
    if (length === 0) break
    axis = next.map(x => x / length)
  }
  return axis
}

/** @param {number[]} a @param {number[]} b */
const dot = (a, b) => a.reduce((sum, x, i) => sum + x * b[i], 0)
