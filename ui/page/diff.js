// Line diffs between two versions of a value.

import {hexDump, textOf} from './value.js'

/** A line that was removed ("-"), added ("+") or kept (" "), or a note about omitted lines ("…").
 * @typedef {{kind: '-' | '+' | ' ' | '…', text: string}} Line */
/** A line for display, split around the part that changed.
 * @typedef {{kind: Line['kind'], parts: [string, string, string]}} MarkedLine */

/** The maximum size of the table of common subsequences. Beyond it, all lines from the first difference
 * to the last are reported as replaced. */
const maxCells = 4_000_000

/** Limits on what is displayed: unchanged lines around a change, consecutive changed lines, all lines,
 * and the characters in each part of a line. */
const contextLines = 3, maxRun = 200, maxLines = 1000, maxPart = 400

/** Returns the lengths of the common prefix and suffix, which do not overlap.
 * @param {ArrayLike<string>} a @param {ArrayLike<string>} b */
function commonEnds(a, b) {
  const shorter = Math.min(a.length, b.length)
  let head = 0, tail = 0
  while (head < shorter && a[head] === b[head]) head++
  while (head + tail < shorter && a[a.length - 1 - tail] === b[b.length - 1 - tail]) tail++
  return [head, tail]
}

/** @param {Line['kind']} kind @param {string[]} texts @returns {Line[]} */
const linesOf = (kind, texts) => texts.map(text => ({kind, text}))

/** Returns the edits that turn one list of lines into another.
 * @param {string[]} before @param {string[]} after @returns {Line[]} */
export function edits(before, after) {
  const [head, tail] = commonEnds(before, after)
  const a = before.slice(head, before.length - tail), b = after.slice(head, after.length - tail)
  const middle = a.length * b.length > maxCells ? [...linesOf('-', a), ...linesOf('+', b)] : shortestEdits(a, b)
  return [...linesOf(' ', before.slice(0, head)), ...middle, ...linesOf(' ', before.slice(before.length - tail))]
}

/** Keeps a longest common subsequence. common[i][j] is its length for the lines from a[i] and b[j] on.
 * @param {string[]} a @param {string[]} b */
function shortestEdits(a, b) {
  const common = Array.from({length: a.length + 1}, () => new Uint16Array(b.length + 1))
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) common[i][j] = a[i] === b[j] ? common[i + 1][j + 1] + 1 : Math.max(common[i + 1][j], common[i][j + 1])
  }
  /** @type {Line[]} */
  const lines = []
  let i = 0, j = 0
  while (i < a.length && j < b.length) {
    if (a[i] === b[j]) {
      lines.push({kind: ' ', text: a[i++]})
      j++
    } else lines.push(common[i + 1][j] >= common[i][j + 1] ? {kind: '-', text: a[i++]} : {kind: '+', text: b[j++]})
  }
  return [...lines, ...linesOf('-', a.slice(i)), ...linesOf('+', b.slice(j))]
}

/** Compares two values, as text if both are text and as hex dumps otherwise. null is a missing key. The
 * result has a bounded size, and says what it omits.
 * @param {Uint8Array | null} before @param {Uint8Array | null} after @returns {{binary: boolean, lines: MarkedLine[]}} */
export function diffValues(before, after) {
  const binary = [before, after].some(bytes => bytes && !textOf(bytes))
  /** @param {Uint8Array | null} bytes */
  const split = bytes => (!bytes?.length ? [] : (binary ? hexDump(bytes, Infinity) : new TextDecoder('utf-8', {ignoreBOM: true}).decode(bytes).replaceAll('\r', '␍')).split('\n'))
  const all = runs(edits(split(before), split(after)))
  const lines = all.flatMap((run, i) => (run[0].kind === ' ' ? context(run, i > 0, i < all.length - 1) : changed(run, all[run[0].kind === '-' ? i + 1 : i - 1])))
  return {binary, lines: lines.length > maxLines ? [...lines.slice(0, maxLines), note('the rest is not shown')] : lines}
}

/** Groups consecutive lines of the same kind.
 * @param {Line[]} lines */
function runs(lines) {
  /** @type {Line[][]} */
  const result = []
  lines.forEach((line, i) => (line.kind === lines[i - 1]?.kind ? result[result.length - 1].push(line) : result.push([line])))
  return result
}

/** @param {string} text @returns {MarkedLine} */
const note = text => ({kind: '…', parts: ['', '', text]})

/** @param {string} text */
const clip = text => (text.length > maxPart ? `${text.slice(0, maxPart)}… (${(text.length - maxPart).toLocaleString('en')} more characters)` : text)

/** @param {Line} line @returns {MarkedLine} */
const unmarked = ({kind, text}) => ({kind, parts: ['', '', clip(text)]})

/** Keeps the unchanged lines that are next to a change.
 * @param {Line[]} run @param {boolean} followsChange @param {boolean} precedesChange */
function context(run, followsChange, precedesChange) {
  const head = followsChange ? contextLines : 0, tail = precedesChange ? contextLines : 0
  const omitted = run.length - head - tail
  if (omitted < 2) return run.map(unmarked)
  return [...run.slice(0, head).map(unmarked), note(`${omitted} unchanged lines`), ...run.slice(run.length - tail).map(unmarked)]
}

/** Formats removed or added lines. If the neighboring run replaces them one for one, the part of each
 * line that differs is marked, so that it can be found in a long line.
 * @param {Line[]} run @param {Line[] | undefined} neighbor @returns {MarkedLine[]} */
function changed(run, neighbor) {
  const paired = neighbor?.length === run.length && neighbor[0].kind !== ' '
  const lines = run.slice(0, maxRun).map((line, i) => (paired ? marked(line, neighbor[i].text) : unmarked(line)))
  return run.length > maxRun ? [...lines, note(`${run.length - maxRun} more ${run[0].kind === '-' ? 'removed' : 'added'}`)] : lines
}

/** @param {Line} line @param {string} other @returns {MarkedLine} */
function marked({kind, text}, other) {
  const [head, tail] = commonEnds(text, other)
  const start = head > maxPart ? '…' + text.slice(head - maxPart, head) : text.slice(0, head)
  return {kind, parts: [start, clip(text.slice(head, text.length - tail)), clip(text.slice(text.length - tail))]}
}
