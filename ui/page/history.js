// The timeline of changes since the page was opened, derived by comparing successive responses. The
// agent stores none of it.

import {link} from './route.js'

/** @typedef {import('./health.js').Check} Check */
/** @typedef {{time: number, kind: 'good' | 'warn' | 'bad' | 'info', text: string, href: string}} TimelineEntry */

/** The maximum number of entries to retain. */
const maxEntries = 500

/** Returns the changes between two lists of non-passing checks.
 * @param {Check[]} before @param {Check[]} after @param {number} time @returns {TimelineEntry[]} */
export function checkChanges(before, after, time) {
  const id = (/** @type {Check} */ c) => c.Node + '\n' + c.CheckID
  const old = new Map(before.map(check => [id(check), check]))
  const current = new Map(after.map(check => [id(check), check]))
  const worse = after.filter(check => old.get(id(check))?.Status !== check.Status)
  const better = before.filter(check => !current.has(id(check)))
  return [...worse.map(check => checkEntry(check, check.Status, time)), ...better.map(check => checkEntry(check, 'passing again or was removed', time))]
}

/** @param {Check} check @param {string} state @param {number} time @returns {TimelineEntry} */
function checkEntry(check, state, time) {
  const subject = check.ServiceName ? `${check.ServiceName} on ${check.Node}` : `Node ${check.Node}`
  const kind = state === 'critical' ? 'bad' : state === 'warning' ? 'warn' : 'good'
  return {time, kind, text: `${subject}: ${check.Name || check.CheckID} is ${state}`,
    href: check.ServiceName ? link('services', check.ServiceName) : link('nodes', check.Node)}
}

/** @param {string} before @param {string} after leader names, "" for none @param {number} time @returns {TimelineEntry[]} */
export function leaderChanges(before, after, time) {
  if (before === after) return []
  return [after ? {time, kind: 'info', text: `${after} is the leader`, href: link('cluster')} : {time, kind: 'bad', text: 'There is no leader', href: link('cluster')}]
}

/** Adds entries to the timeline, newest first. An entry that repeats within a minute is merged with the
 * earlier one and counted.
 * @param {(TimelineEntry & {times: number})[]} timeline @param {TimelineEntry[]} entries */
export function addEntries(timeline, entries) {
  for (const entry of entries) {
    const i = timeline.findIndex(h => h.text === entry.text && entry.time - h.time < 60_000)
    const times = i < 0 ? 1 : timeline.splice(i, 1)[0].times + 1
    timeline.unshift({...entry, times})
  }
  timeline.length = Math.min(timeline.length, maxEntries)
}
