// The health history of a service or a node: since when it has been failing, which keys changed just
// before, a timeline, and the list of events.

import {html, nothing} from './vendor/lit-html.js'
import {app} from './app.js'
import {link} from './route.js'
import {diagnosis} from './clusterstate.js'
import {icon} from './components.js'
import {failingFirst, worst} from './health.js'
import {changesBefore, checkLanes, checkState, completeSince, describeChange, describeEvent, instanceLanes, lastTransition, replay, segments, subjectOf, timeOf} from './history.js'
import {accessor, changeLink, exactTime, keyHistoryPath, limit, localTime, olderButton, truncations, withHistory} from './historyview.js'
import {count, duration} from './format.js'
import {v1} from './url.js'

/** @typedef {import('./health.js').Check} Check */
/** @typedef {import('./history.js').HealthEvent} HealthEvent */
/** @typedef {import('./history.js').HealthHistory} HealthHistory */
/** @typedef {'service' | 'node'} Kind */

/** The number of lanes, of possible causes, and of events to show until the user asks for all events. */
const maxLanes = 16, maxCauses = 3, maxEvents = 20

/** @type {Record<string, number>} */
const ranges = {'1 h': 3_600_000, '24 h': 86_400_000, 'All': Infinity}

/** @param {Kind} kind @param {string} name */
const historyPath = (kind, name) => v1`history/${kind}/${name}?stale&limit=${limit()}`

/** @param {Kind} kind @param {string} name */
const currentPath = (kind, name) => v1`health/${kind}/${name}?stale`

/** Returns the paths that failureNotice and healthHistory need. Key versions include their values, so
 * they are requested only while a check is failing.
 * @param {Kind} kind @param {string} name */
export const healthHistoryPaths = (kind, name) => [historyPath(kind, name), currentPath(kind, name), ...((diagnosis()?.Level ?? 'ok') !== 'ok' ? [keyHistoryPath('')] : [])]

/** Returns the checks and instances that exist now.
 * @param {Kind} kind @param {string} name @returns {{checks: Check[], instances: import('./history.js').Current[]}} */
function currentState(kind, name) {
  const body = app.body(currentPath(kind, name)) ?? []
  if (kind === 'node') return {checks: body, instances: []}
  const entries = /** @type {import('./pages/services.js').Instance[]} */ (body)
  return {checks: entries.flatMap(entry => entry.Checks), instances: entries.map(entry => ({Node: entry.Node.Node, ServiceID: entry.Service.ID}))}
}

/** @param {Kind} kind @param {string} name @returns {HealthEvent[]} */
const eventsOf = (kind, name) => app.body(historyPath(kind, name))?.Events ?? []

/** @param {HealthEvent} event */
const since = ({Time}) => html`since ${exactTime(Time)} (${duration(Date.now() - timeOf(Time))})`

/** Renders since when a check of the selected service or node has been failing, if that is known.
 * @param {Check} check */
export function failingSince(check) {
  const event = check.Status !== 'passing' && lastTransition(eventsOf(app.route.page === 'nodes' ? 'node' : 'service', app.route.id), check)
  return event ? html`<span class="since">${since(event)}</span>` : nothing
}

/** Renders since when a service or node has been failing, and the key changes that preceded that.
 * @param {Kind} kind @param {string} name */
export function failureNotice(kind, name) {
  const checks = currentState(kind, name).checks.filter(check => worst([check]) !== 'maintenance')
  const state = worst(checks)
  const failures = checks.filter(check => state !== 'passing' && check.Status === state).flatMap(check => lastTransition(eventsOf(kind, name), check) ?? [])
  if (failures.length === 0) return nothing
  const first = failures.reduce((a, b) => (b.Index < a.Index ? b : a))
  const causes = changesBefore(failures, app.body(keyHistoryPath(''))?.Versions ?? []).slice(0, maxCauses)
  return html`<div class="notice failure ${state === 'critical' ? 'bad' : 'warn'}"><p><b>${state === 'critical' ? 'Failing' : 'Warning'} ${since(first)}.</b>
      <a href=${link('history', `${kind}/${name}`, {at: String(first.Index)})}>See what else changed</a></p>
    ${causes.map(change => html`<p>${icon('key')} <a class="mono" href=${changeLink(change)}>${change.Key || '/'}</a> ${describeChange(change)} ${change.gap < 1000 ? 'just' : duration(change.gap).replace(' ', '\u00a0')} before a check failed.</p>`)}</div>`
}

/** Renders the timeline and the events of a service or node, even if it no longer exists.
 * @param {Kind} kind @param {string} name */
export const healthHistory = (kind, name) => html`<section class="health-history"><h3>History</h3>${withHistory(historyPath(kind, name), (/** @type {HealthHistory} */ history) => {
  const events = history.Events ?? []
  const selected = events.findIndex(event => String(event.Index) === app.route.query.at)
  const shown = app.route.query.events ? events : events.slice(0, Math.max(maxEvents, selected + 1))
  return html`${timeline(kind, name, history)}${truncations(history)}
    <ol class="records" aria-label="Events">${shown.map(eventRow)}</ol>
    ${events.length ? nothing : html`<p class="dim">No changes have been recorded.</p>`}
    ${shown.length < events.length ? html`<p class="actions"><button @click=${() => app.updateQuery({events: 'all'})}>Show all ${count(events.length, 'event')}</button></p>`
      : history.More ? olderButton() : nothing}`
})}</section>`

/** @param {HealthEvent} event */
export const eventIcon = ({Type, CheckID, To}) => icon(Type === 'check' ? checkState(CheckID, To) : Type.endsWith('-registered') ? 'added' : 'removed')

/** @param {HealthEvent} event */
const eventRow = event => html`<li class=${String(event.Index) === app.route.query.at ? 'selected' : ''}>
  <p>${eventIcon(event)}${exactTime(event.Time)}<span class="what"><b>${subjectOf(event)}</b> ${describeEvent(event)}</span>${event.AccessorID ? html`<span class="origin">${accessor(event.AccessorID)}</span>` : nothing}</p>
  ${event.Output ? html`<pre tabindex="0">${event.Output}</pre>` : nothing}</li>`

/** Renders a band for each instance of a service, or for each check of a node.
 * @param {Kind} kind @param {string} name @param {HealthHistory} history */
function timeline(kind, name, history) {
  const events = history.Events ?? []
  const {checks, instances} = currentState(kind, name)
  const range = Object.hasOwn(ranges, app.route.query.range) ? app.route.query.range : '24 h'
  const to = Math.max(Date.now(), timeOf(events[0]?.Time) + 1) // the browser's clock may be behind
  const oldest = history.More ? timeOf(events.at(-1)?.Time) : timeOf(history.Since)
  const from = Math.min(to - 1, Math.max(oldest, to - ranges[range]))
  const lanes = (kind === 'service' ? instanceLanes : checkLanes)(replay(events, [...instances, ...checks]))
    .map(lane => ({...lane, periods: segments(lane.series, from, to, completeSince(lane, history.Truncated ?? []))}))
  if (lanes.length === 0) return nothing
  const sorted = failingFirst(lanes, lane => worst(lane.periods.filter(p => p.state === 'warning' || p.state === 'critical').map(p => ({Status: p.state}))), lane => lane.name)
  const percent = (/** @type {number} */ ms) => `${(100 * ms) / (to - from)}%`
  return html`<p class="ranges" role="group" aria-label="Time range">${Object.keys(ranges).map(r => html`<button class="quiet" aria-pressed=${r === range} @click=${() => app.updateQuery({range: r})}>${r}</button>`)}</p>
    <div class="lanes">${sorted.slice(0, maxLanes).map(lane => html`<span title=${lane.name}>${lane.name}</span>
      <div class="band" role="img" aria-label="${lane.name}: ${lane.periods.slice(-3).map(describePeriod).join('; ')}">${lane.periods.map(period => html`
        <i class=${period.state} title=${describePeriod(period)} .style=${`right:${percent(to - period.to)};width:${percent(period.to - period.from)}`}></i>`)}</div>`)}
      <p class="axis"><span>${localTime(from)}</span><span>${localTime((from + to) / 2)}</span><span>now</span></p></div>
    ${lanes.length > maxLanes ? html`<p class="dim">Showing the ${maxLanes} least healthy of ${lanes.length}.</p>` : nothing}`
}

/** @type {Record<string, string>} */
const stateNames = {absent: 'not registered', unknown: 'no records'}

/** @param {import('./history.js').Segment} period */
const describePeriod = ({state, from, to}) => `${stateNames[state] ?? state} from ${localTime(from)} for ${duration(to - from)}`
