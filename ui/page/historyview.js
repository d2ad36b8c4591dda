// Paths and components that health history and key history share.

import {html, nothing} from './vendor/lit-html.js'
import {app, tryOr} from './app.js'
import {missingPermission} from './acl.js'
import {link} from './route.js'
import {isForbidden, loading} from './components.js'
import {diffValues} from './diff.js'
import {timeOf} from './history.js'
import {bytesOf} from './value.js'
import {count, size} from './format.js'
import {v1, withParams, withSlashes} from './url.js'

/** @typedef {import('./history.js').Coverage} Coverage */
/** @typedef {import('./history.js').KeyChange} KeyChange */
/** @typedef {import('./history.js').Content} Content */

/** The number of writes to request until the user asks for older ones. */
const pageSize = 200

/** Returns the number of writes to request. */
export const limit = () => Math.max(pageSize, Math.floor(Number(app.route.query.limit)) || 0)

/** @param {string} key */
export const isFolder = key => key === '' || key.endsWith('/')

/** @param {string} key a folder if it is empty or ends in a slash */
export const keyHistoryPath = key => withParams(v1`history/kv/${withSlashes(key)}?stale`, {limit: limit(), recurse: isFolder(key)})

/** @param {KeyChange} change @param {Record<string, string>} [query] */
export const changeLink = (change, query) => link('history', 'kv/' + change.Key, {...query, at: String(change.Index)})

/** Renders a button that requests older records. */
export const olderButton = () => html`<p class="actions"><button @click=${() => app.updateQuery({limit: String(2 * limit())})}>Load older changes</button></p>`

const clockFormat = new Intl.DateTimeFormat('en', {timeStyle: 'medium', hourCycle: 'h23'})
const dayFormat = new Intl.DateTimeFormat('en', {month: 'short', day: 'numeric'})
const fullFormat = new Intl.DateTimeFormat('en', {dateStyle: 'full', timeStyle: 'long', hourCycle: 'h23'})

/** Formats a time in the browser's time zone, with the date unless it is today.
 * @param {number} ms */
export const localTime = ms => (new Date(ms).toDateString() === new Date().toDateString() ? '' : dayFormat.format(ms) + ' ') + clockFormat.format(ms)

/** Renders a local time, with its full date and time zone as a tooltip.
 * @param {string | null} time */
export const exactTime = time => (timeOf(time) ? html`<time datetime=${time} title=${fullFormat.format(timeOf(time))}>${localTime(timeOf(time))}</time>` : html`<span class="dim">Before tracking</span>`)

/** Renders the accessor ID of the token that made a change, if there was one.
 * @param {string | undefined} id */
export const accessor = id => (id ? html`<span class="dim">by <a class="mono" title="Token ${id}" href=${link('access', id, {kind: 'token'})}>${id.slice(0, 8)}…${id.slice(-4)}</a></span>` : nothing)

/** Renders the reason that a history is unavailable, or returns undefined if it is available or still
 * loading.
 * @param {string} path */
export function unavailable(path) {
  const response = app.live.responses.get(path)
  if (!response || response.body?.Recording) return undefined
  const permission = missingPermission(response.error)
  if (permission) {
    return html`<p class="notice">To see this history, you need <b>${permission.resource}:${permission.access}</b>${permission.name && ` on ${permission.name}`}. <a href=${link('access', '', permission)}>See why, or sign in</a></p>`
  }
  if (isForbidden(response.status)) return html`<p class="notice">Your token cannot read this history.</p>`
  if (response.error && !response.body && response.status !== 501) return html`<p class="notice warn">The history could not be loaded: ${response.error}</p>`
  return html`<p class="notice">This cluster does not record history. Recording starts when all servers run a version that supports it and none has <code>history.enabled</code> set to false.</p>`
}

/** Renders a history by calling draw, or the reason that it is unavailable.
 * @param {string} path @param {(body: any) => unknown} draw */
export const withHistory = (path, draw) => unavailable(path) ?? (app.hasResponse(path) ? tryOr(() => draw(app.body(path)), () => html`<p class="notice warn">Unexpected response from the agent.</p>`) : loading)

/** @type {Record<string, string>} */
const reasons = {count: 'dropped because there were too many', bytes: 'dropped to stay within the size limit', age: 'dropped because of their age', purge: 'purged', restore: 'lost when a snapshot was restored'}

/** The maximum number of truncations to list. */
const maxTruncations = 50

/** Renders where and why records are missing.
 * @param {(Coverage | undefined)[]} histories */
export function truncations(...histories) {
  const all = histories.flatMap(history => history?.Truncated ?? []).sort((a, b) => b.Index - a.Index)
  if (all.length === 0) return nothing
  return html`<details class="notice truncated"><summary>Some older records are no longer available.</summary><ul>${all.slice(0, maxTruncations).map(t => html`
    <li><b>${t.Subject || 'Everything'}</b>: records up to ${timeOf(t.Time) ? exactTime(t.Time) : `index ${t.Index}`} were ${reasons[t.Reason] ?? 'dropped'}.</li>`)}
    ${all.length > maxTruncations ? html`<li>and ${count(all.length - maxTruncations, 'other')}</li>` : nothing}</ul></details>`
}

/** Rendered diffs, because the page is redrawn often and a diff can be expensive.
 * @type {WeakMap<Content, unknown>} */
const diffs = new WeakMap()

/** Renders what a version changed.
 * @param {import('./history.js').Version} version */
export function versionDiff(version) {
  if (!diffs.has(version)) {
    const isIncomplete = version.Time && !version.Previous && !version.Created
    diffs.set(version, html`${isIncomplete ? html`<p class="dim">The previous value is no longer available.</p>` : nothing}${valueDiff(version.Previous, version.Deleted ? null : version)}`)
  }
  return diffs.get(version)
}

/** Renders the difference between two contents of a key. null is a missing key.
 * @param {Content | null} before @param {Content | null} after */
export function valueDiff(before, after) {
  const [old, bytes] = [before, after].map(content => (content ? bytesOf(content.Value) : null))
  const {binary, lines} = diffValues(old, bytes)
  const differs = lines.some(line => line.kind === '-' || line.kind === '+')
  const notes = [
    binary && `Binary data, ${[old, bytes].flatMap(b => (b ? [size(b.length)] : [])).join(' → ')}.`,
    !differs && (old || bytes) && (old && bytes ? 'The value is unchanged.' : 'The value is empty.'),
    before && after && before.Flags !== after.Flags && `Flags: ${before.Flags} → ${after.Flags}.`,
  ].filter(Boolean)
  return html`${notes.length ? html`<p class="dim">${notes.join(' ')}</p>` : nothing}
    ${differs ? html`<pre class="diff ${binary ? 'binary' : ''}" tabindex="0">${lines.map(diffLine)}</pre>` : nothing}`
}

const lineClasses = {'-': 'removed', '+': 'added', ' ': '', '…': 'dim'}

/** @param {import('./diff.js').MarkedLine} line */
const diffLine = ({kind, parts: [head, middle, tail]}) => html`<span class=${lineClasses[kind]}>${kind} ${head}${middle && html`<mark>${middle}</mark>`}${tail}</span>`
