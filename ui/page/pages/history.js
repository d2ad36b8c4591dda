// The History page: health events and key changes in one list, next to the history of the selected
// service, node, key or folder.
//
//   #/history/service/web?at=41     the service web, with the event at index 41 selected
//   #/history/kv/config/            the folder config/
//   #/history/tracked               the tracked prefixes

import {html, nothing} from '../vendor/lit-html.js'
import {app} from '../app.js'
import {link} from '../route.js'
import {empty, icon, loading, withResponse} from '../components.js'
import {curl, operands, praetor} from '../copy.js'
import {search} from '../filter.js'
import {heading} from '../heading.js'
import {eventIcon, failureNotice, healthHistory, healthHistoryPaths} from '../healthhistory.js'
import {describeChange, describeEvent, merge, subjectOf} from '../history.js'
import {confirmUntrack, keyArguments, openTrackForm} from '../historydialogs.js'
import {exactTime, isFolder, keyHistoryPath, limit, olderButton, truncations, unavailable} from '../historyview.js'
import {keyHistory, keyHistoryPaths, trackedPath} from '../keyhistory.js'
import {filter, memoize, rows, sideBySide} from '../list.js'
import {v1, withParams, withSlashes} from '../url.js'

/** @typedef {import('../app.js').Route} Route */
/** @typedef {import('../history.js').HealthEvent} HealthEvent */
/** @typedef {import('../history.js').KeyChange} KeyChange */
/** A row of the list. id is the route ID of its subject, and n distinguishes rows with the same subject
 * and index.
 * @typedef {{id: string, at: string, n: string, time: string | null, icon: unknown, state: string, subject: string, text: string}} Row */

const healthPath = () => v1`history/health?stale&limit=${limit()}`

/** Splits a route's ID into the kind of subject and its name.
 * @param {Route} route */
function selection({id}) {
  const [kind, ...rest] = id.split('/')
  return {kind, name: rest.join('/')}
}

/** @type {import('../app.js').Page} */
export const history = {
  name: 'history', title: 'History', shortcut: 'h', permissions: 'service:read, node:read and key:read on what changed',
  paths(route) {
    const {kind, name} = selection(route)
    return [healthPath(), ...keyHistoryPaths(''), ...(kind === 'kv' ? keyHistoryPaths(name) : kind === 'service' || kind === 'node' ? healthHistoryPaths(kind, name) : [])]
  },
  copy(route) {
    const {kind, name} = selection(route)
    if (kind === 'tracked') return [curl(v1`history/tracked`), praetor('kv track')]
    if (kind === 'kv') return [curl(withParams(v1`history/kv/${withSlashes(name)}`, {recurse: isFolder(name)})), praetor('kv history', ...keyArguments(name))]
    if (kind === 'service' || kind === 'node') return [curl(v1`history/${kind}/${name}`), praetor('history', ...(kind === 'node' ? [`-node=${name}`] : operands(name)))]
    return [curl(v1`history/health`), curl(v1`history/kv/?recurse`), praetor('history')]
  },
  draw: route => sideBySide(html`${heading(history, undefined, html`<a class="button" href=${link('history', 'tracked')}>Tracked keys</a>`)}
    ${filter('Filter by service, node or key')}${unavailable(healthPath()) ?? list(route)}`, detail(route)),
}

/** @param {HealthEvent | KeyChange} entry @returns {Omit<Row, 'n'>} */
function rowOf(entry) {
  const common = {at: String(entry.Index), time: entry.Time}
  if ('versions' in entry) return {...common, id: 'kv/' + entry.Key, icon: icon('kv'), state: 'key', subject: entry.Key || '/', text: describeChange(entry)}
  return {...common, id: entry.ServiceName ? 'service/' + entry.ServiceName : 'node/' + entry.Node, icon: eventIcon(entry), state: entry.To || 'passing',
    subject: subjectOf(entry), text: describeEvent(entry) + (entry.Output ? ': ' + entry.Output.slice(0, 200) : '')}
}

/** @param {(HealthEvent | KeyChange)[]} entries @returns {Row[]} */
function rowsOf(entries) {
  /** @type {Map<string, number>} */
  const seen = new Map()
  return entries.map(rowOf).map(row => {
    const n = seen.get(row.at + row.id) ?? 0
    seen.set(row.at + row.id, n + 1)
    return {...row, n: n ? String(n) : ''}
  })
}

/** @param {Route} route */
function list({id, query}) {
  /** @type {import('../history.js').HealthHistory | undefined} */
  const health = app.body(healthPath())
  if (!health || !app.hasResponse(keyHistoryPath(''))) return loading
  /** @type {import('../history.js').KeyHistory | undefined} */
  const keys = app.body(keyHistoryPath(''))
  const all = memoize(health, `${keys?.Versions?.[0]?.Index} ${keys?.Versions?.length}`, () => rowsOf(merge(health, keys)))
  const items = search(all, query.q ?? '', row => `${row.subject} ${row.text}`, row => (row.state === 'key' ? 'passing' : row.state))
  return html`${unavailable(keyHistoryPath('')) ?? (app.body(trackedPath)?.length === 0 ? html`<p class="notice">Key changes are missing from this list because no keys are tracked.</p>` : nothing)}
    ${truncations(health, keys)}
    ${items.length === 0 ? empty(all.length ? 'No matching changes' : 'No changes yet') : rows({
      name: 'Changes', items, className: row => 'record ' + row.state,
      selected: row => row.id === id && row.at === query.at && row.n === (query.n ?? ''),
      href: row => link('history', row.id, {q: query.q ?? '', limit: query.limit ?? '', at: row.at, n: row.n}),
      row: row => html`${row.icon}<span class="what"><b>${row.subject}</b><span class="dim">${row.text}</span></span>${exactTime(row.time)}`,
    })}${health.More || keys?.More ? olderButton() : nothing}`
}

/** @param {Route} route */
function detail(route) {
  const {kind, name} = selection(route)
  /** @param {string} page */
  const header = page => html`<header>${icon(page)}<h2><a href=${link(page, name)}>${name || 'All keys'}</a></h2></header>`
  if (kind === 'kv') return html`${header('kv')}${keyHistory(name)}`
  if (kind === 'service' || kind === 'node') return html`${header(kind + 's')}${failureNotice(kind, name)}${healthHistory(kind, name)}`
  return kind === 'tracked' ? trackedPrefixes() : nothing
}

const trackedPrefixes = () => html`<header><h2>Tracked keys</h2></header>
  <p>The servers record every change to a key that starts with one of these prefixes, so that you can review and undo it.</p>
  ${unavailable(healthPath()) ?? withResponse(trackedPath, 'None', (/** @type {import('../keyhistory.js').TrackedPrefix[]} */ prefixes) => html`
    <ul class="lines prefixes">${prefixes.map(({Prefix, Since}) => html`<li><a class="mono" href=${link('history', 'kv/' + Prefix.slice(0, Prefix.lastIndexOf('/') + 1))}>${Prefix || 'all keys'}</a>
      <span class="dim fill">since ${exactTime(Since)}</span><button aria-label="Stop tracking ${Prefix}" @click=${() => confirmUntrack(Prefix)}>Stop tracking…</button></li>`)}</ul>
    <p class="actions"><button class="main" @click=${() => openTrackForm('')}>Track a prefix…</button></p>`)}`
