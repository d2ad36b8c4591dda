// Formatting of numbers, durations and lists.

/** @param {number} n @param {string} singular @param {string} [plural] */
export const count = (n, singular, plural = singular + 's') => `${n.toLocaleString('en')} ${n === 1 ? singular : plural}`

/** Joins names as "a, b and c". A list longer than limit is abbreviated to "a, b and 2 more".
 * @param {string[]} names @param {number} [limit] */
export function joinNames(names, limit = 3) {
  const shown = names.length > limit ? [...names.slice(0, limit - 1), `${names.length - limit + 1} more`] : names
  return shown.length < 2 ? shown.join('') : shown.slice(0, -1).join(', ') + ' and ' + shown[shown.length - 1]
}

/** Formats a duration with a single unit: "12 s", "3 min", "2 h", "5 d".
 * @param {number} ms */
export function duration(ms) {
  const s = Math.max(0, ms) / 1000
  if (s < 100) return `${Math.round(s)} s`
  if (s < 6000) return `${Math.round(s / 60)} min`
  return s < 172_800 ? `${Math.round(s / 3600)} h` : `${Math.round(s / 86_400)} d`
}

/** Formats a round-trip time: "0.31 ms", "24 ms".
 * @param {number} seconds */
export const formatRTT = seconds => `${(seconds * 1000).toPrecision(seconds < 0.1 ? 2 : 3)} ms`.replace(/e\+\d+/, '')

/** Joins a host and a port. An IPv6 address gets brackets.
 * @param {string} host @param {number} port */
export const hostPort = (host, port) => (host.includes(':') && !host.startsWith('[') ? `[${host}]:${port}` : `${host}:${port}`)

/** @param {number} bytes */
export const size = bytes => (bytes < 1024 ? count(bytes, 'byte') : `${(bytes / 1024).toFixed(1)} KiB`)

/** Converts a Go duration string, such as "1m2.5s" or "325.6µs", to milliseconds.
 * @param {string} text */
export function milliseconds(text) {
  /** @type {Record<string, number>} */
  const units = {h: 3_600_000, m: 60_000, s: 1000, ms: 1, 'µs': 1e-3, us: 1e-3, ns: 1e-6}
  let sum = 0
  for (const [, n, unit] of text.matchAll(/([\d.]+)(h|ms|µs|us|ns|m|s)/g)) sum += Number(n) * units[unit]
  return sum
}
