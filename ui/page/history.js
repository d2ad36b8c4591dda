// Interprets the cluster's history of health events and key versions. The agent lists both newest
// first, and so do the functions here.

import {severity, worst} from './health.js'
import {count} from './format.js'

/** @typedef {import('./health.js').Check} Check */
/** @typedef {{Index: number, Time: string, Type: string, Node: string, ServiceID?: string, ServiceName?: string, CheckID?: string,
 *   CheckName?: string, From?: string, To?: string, Output?: string, AccessorID?: string}} HealthEvent */
/** @typedef {{Flags: number | string, Value: string | null}} Content */
/** Time is null for a value that was written before the key was tracked. Previous is null if the version
 * created the key, or if what it replaced is no longer known.
 * @typedef {Content & {Key: string, Index: number, Time: string | null, AccessorID?: string, Created: boolean, Deleted: boolean, Previous: Content | null}} Version */
/** @typedef {{Subject: string, Index: number, Time: string | null, Reason: string}} Truncation */
/** More reports that the request's limit left out older records.
 * @typedef {{Recording: boolean, Since: string | null, Truncated: Truncation[] | null, More: boolean}} Coverage */
/** @typedef {Coverage & {Events: HealthEvent[]}} HealthHistory */
/** @typedef {Coverage & {Tracked: boolean, Versions: Version[]}} KeyHistory */
/** The versions that one write created. Key is their key or, if there are several, their common folder.
 * @typedef {{Index: number, Time: string | null, AccessorID?: string, Key: string, versions: Version[]}} KeyChange */

/** Converts a time from the API to milliseconds, or to 0 if it is unknown.
 * @param {string | null | undefined} time */
export const timeOf = time => Math.max(0, Date.parse(time ?? '') || 0)

/** @param {HealthEvent} event */
export const subjectOf = event => (event.ServiceName ? `${event.ServiceName} on ${event.Node}` : `Node ${event.Node}`)

/** Describes what happened to an event's subject.
 * @param {HealthEvent} event */
export function describeEvent({Type, CheckName, CheckID, From, To}) {
  const check = CheckName || CheckID
  if (Type === 'check') return From ? `${check} went from ${From} to ${To}` : `${check} was added as ${To}`
  return Type === 'check-removed' ? `${check} was removed` : Type.replace(/^(service|node)-/, 'was ')
}

/** Groups versions by the write that created them.
 * @param {Version[]} versions @returns {KeyChange[]} */
export function keyChanges(versions) {
  /** @type {Map<number, KeyChange>} */
  const changes = new Map()
  for (const version of versions) {
    const {Index, Time, AccessorID, Key} = version
    const change = changes.get(Index) ?? {Index, Time, AccessorID, Key, versions: []}
    if (change.versions.push(version) > 1) change.Key = commonFolder(change.Key, Key)
    changes.set(Index, change)
  }
  return [...changes.values()]
}

/** @param {string} a @param {string} b */
function commonFolder(a, b) {
  let n = 0
  while (n < a.length && a[n] === b[n]) n++
  return a.slice(0, a.slice(0, n).lastIndexOf('/') + 1)
}

/** Example: "changed", "3 keys deleted".
 * @param {KeyChange} change */
export function describeChange({versions}) {
  const verb = versions.every(version => version.Deleted) ? 'deleted' : versions.every(version => version.Created) ? 'created' : 'changed'
  return versions.length === 1 ? verb : `${count(versions.length, 'key')} ${verb}`
}

/** Merges health events and key changes in log order. If the agent left out the older entries of one
 * list, the result ends where that list does. Otherwise it would suggest that nothing happened in
 * between.
 * @param {HealthHistory} health @param {KeyHistory} [keys] @returns {(HealthEvent | KeyChange)[]} */
export function merge(health, keys) {
  const events = health.Events ?? [], versions = keys?.Versions ?? []
  const oldest = Math.max(health.More ? events.at(-1)?.Index ?? 0 : 0, keys?.More ? versions.at(-1)?.Index ?? 0 : 0)
  return [...events, ...keyChanges(versions)].filter(entry => entry.Time && entry.Index >= oldest).sort((a, b) => b.Index - a.Index)
}

/** Returns the event that gave a check its current status, if it was recorded.
 * @param {HealthEvent[]} events @param {Check} check */
export function lastTransition(events, check) {
  const event = events.find(e => e.Node === check.Node && e.CheckID === check.CheckID)
  return event?.Type === 'check' && event.To === check.Status ? event : undefined
}

/** How long before a failure a key change counts as a possible cause, in milliseconds. */
const causeWindow = 3_600_000

/** Returns the key changes that shortly preceded any of the failures, the closest first. gap is the
 * time from the change to the failure in milliseconds.
 * @param {HealthEvent[]} failures @param {Version[]} versions @returns {(KeyChange & {gap: number})[]} */
export function changesBefore(failures, versions) {
  const gapAfter = (/** @type {KeyChange} */ change) => Math.min(...failures.filter(f => f.Index > change.Index).map(f => timeOf(f.Time) - timeOf(change.Time)))
  return keyChanges(versions).map(change => ({...change, gap: gapAfter(change)})).filter(({gap}) => gap <= causeWindow).sort((a, b) => a.gap - b.gap)
}

/** The states of one check or instance over time, oldest first. The first step is at -Infinity. A state
 * is a check status, "maintenance" or "absent". An instance counts as passing while it is registered.
 * @typedef {{Node: string, ServiceID: string, CheckID: string, name: string, steps: {time: number, state: string}[]}} Series */
/** @typedef {{Node: string, ServiceID?: string, CheckID?: string, Name?: string, Status?: string}} Current a check or an instance that exists now */

/** Returns the state of a check with a status, where "" means that the check does not exist.
 * @param {string | undefined} CheckID @param {string | undefined} Status */
export const checkState = (CheckID, Status) => (Status ? worst([{CheckID, Status}]) : 'absent')

/** Replays events backward from the current state, into one series for each check and instance.
 * @param {HealthEvent[]} events @param {Current[]} current @returns {Series[]} */
export function replay(events, current) {
  /** @type {Map<string, Series>} */
  const all = new Map()
  /** @type {Map<string, Series[]>} */
  const nodeChecks = new Map()
  /** @param {Current} subject */
  const seriesOf = ({Node, ServiceID = '', CheckID = '', Name, Status = 'passing'}) => {
    const id = JSON.stringify([Node, ServiceID, CheckID])
    const series = all.get(id) ?? {Node, ServiceID, CheckID, name: Name || CheckID, steps: [{time: -Infinity, state: checkState(CheckID, Status)}]}
    if (!all.has(id) && !ServiceID) nodeChecks.set(Node, [...nodeChecks.get(Node) ?? [], series])
    all.set(id, series)
    return series
  }
  current.forEach(seriesOf)
  for (const event of events.filter(e => e.CheckID || e.ServiceID)) {
    const time = timeOf(event.Time), isRegistration = event.Type === 'service-registered'
    const [before, after] = event.CheckID ? [event.From, event.To] : isRegistration ? ['', 'passing'] : ['passing', '']
    seriesOf({...event, Name: event.CheckName}).steps.splice(0, 1, {time: -Infinity, state: checkState(event.CheckID, before)}, {time, state: checkState(event.CheckID, after)})
    // A service's history omits what happened to a node while the service was not on it.
    if (isRegistration) for (const {steps} of nodeChecks.get(event.Node) ?? []) steps.splice(1, 0, {time, state: steps[0].state})
  }
  return [...all.values()]
}

/** @typedef {{from: number, to: number, state: string}} Segment */

/** Returns the periods between two times in which the combined state of some series was constant. It
 * is absent while the first series is absent, and otherwise maintenance or the worst state among them.
 * @param {Series[]} series @param {number} from @param {number} to
 * @param {number} [complete] the time before which the state is "unknown" @returns {Segment[]} */
export function segments(series, from, to, complete = from) {
  if (complete > from) return [{from, to: complete, state: 'unknown'}, ...segments(series, complete, to)]
  const steps = series.flatMap((s, i) => s.steps.map(step => ({i, state: step.state, time: Math.max(from, step.time)}))).sort((a, b) => a.time - b.time)
  const states = series.map(() => 'absent')
  /** @type {Segment[]} */
  const result = []
  steps.forEach(({i, state, time}, n) => {
    states[i] = state
    if (steps[n + 1]?.time === time) return // simultaneous steps take effect together
    const combined = states[0] === 'absent' ? 'absent' : states.includes('maintenance') ? 'maintenance'
      : states.filter(s => s !== 'absent').reduce((a, b) => (severity(b) > severity(a) ? b : a))
    const last = result.at(-1)
    if (last?.state === combined) return
    if (last) last.to = time
    result.push({from: time, to, state: combined})
  })
  return result
}

/** One row of a timeline. @typedef {{name: string, series: Series[]}} Lane */

/** Returns one lane for each instance. It combines the instance's checks with those of its node, as DNS
 * does.
 * @param {Series[]} all @returns {Lane[]} */
export function instanceLanes(all) {
  /** @type {Map<string, Series[]>} */
  const byNode = new Map(all.map(series => [series.Node, []]))
  for (const series of all) byNode.get(series.Node)?.push(series)
  return all.filter(series => !series.CheckID).map(instance => {
    const onNode = byNode.get(instance.Node) ?? []
    const name = onNode.some(s => !s.CheckID && s !== instance) ? `${instance.Node}: ${instance.ServiceID}` : instance.Node
    return {name, series: [instance, ...onNode.filter(s => s.CheckID && [instance.ServiceID, ''].includes(s.ServiceID))]}
  })
}

/** Returns one lane for each check.
 * @param {Series[]} all @returns {Lane[]} */
export const checkLanes = all => all.filter(s => s.CheckID).map(s => ({name: s.ServiceID ? `${s.ServiceID}: ${s.name}` : s.name, series: [s]}))

/** Returns the time up to which a lane may have lost records, or 0. A truncation whose subject is not a
 * single check, instance or node may affect any lane.
 * @param {Lane} lane @param {Truncation[]} truncations */
export function completeSince({series}, truncations) {
  const subjects = series.map(s => (s.CheckID ? `check ${s.CheckID} on ${s.Node}` : `instance ${s.ServiceID} on ${s.Node}`))
  return Math.max(0, ...truncations.filter(t => subjects.includes(t.Subject) || !/^(check|instance|node) /.test(t.Subject)).map(t => timeOf(t.Time)))
}
