// The history of a key or a folder: its changes with diffs, and the buttons that revert, purge and
// track it.

import {html, nothing} from './vendor/lit-html.js'
import {app} from './app.js'
import {link} from './route.js'
import {icon} from './components.js'
import {parent} from './folder.js'
import {describeChange, keyChanges} from './history.js'
import {confirmPurge, confirmRevert, confirmUntrack, openTrackForm} from './historydialogs.js'
import {accessor, changeLink, exactTime, isFolder, keyHistoryPath, olderButton, truncations, versionDiff, withHistory} from './historyview.js'
import {count} from './format.js'
import {v1} from './url.js'

/** @typedef {import('./history.js').KeyChange} KeyChange */
/** @typedef {import('./history.js').KeyHistory} KeyHistory */
/** @typedef {{Prefix: string, Index: number, Since: string}} TrackedPrefix */

export const trackedPath = v1`history/tracked?stale`

/** The maximum number of keys to show for one change. */
const maxKeys = 20

/** Returns the paths that keyHistory needs.
 * @param {string} key */
export const keyHistoryPaths = key => [keyHistoryPath(key), trackedPath]

/** Renders the history of a key or a folder, even if it no longer exists.
 * @param {string} key */
export const keyHistory = key => html`<section class="key-history"><h3>History</h3>${withHistory(keyHistoryPath(key), (/** @type {KeyHistory} */ history) => {
  const versions = history.Versions ?? []
  const changes = keyChanges(versions).filter(change => change.Time || !isFolder(key))
  const selected = app.route.query.at ?? String(changes[0]?.Index)
  return html`${history.Tracked ? nothing : untrackedNotice(key)}
    <ol class="records" aria-label="Versions">${changes.map(change => changeRow(key, change, change === changes[0], String(change.Index) === selected))}</ol>
    ${history.Tracked && changes.length === 0 ? html`<p class="dim">No changes have been recorded.</p>` : nothing}
    ${history.More ? olderButton() : nothing}${truncations(history)}
    <p class="actions">${trackedBy(key)}<span class="fill"></span>${versions.length ? html`<button class="danger" @click=${() => confirmPurge(key)}>Purge history…</button>` : nothing}</p>`
})}</section>`

/** @param {string} key */
const untrackedNotice = key => html`<p class="notice">This ${isFolder(key) ? 'folder' : 'key'} is not tracked, so its changes are not recorded and cannot be undone.
  <button @click=${() => openTrackForm(isFolder(key) ? key : parent(key) || key)}>Track changes…</button></p>`

/** Renders the tracked prefix that covers a key, if there is one.
 * @param {string} key */
function trackedBy(key) {
  const tracked = /** @type {TrackedPrefix[]} */ (app.body(trackedPath) ?? []).find(({Prefix}) => key.startsWith(Prefix))
  if (!tracked) return nothing
  return html`<span class="dim">Tracking <span class="mono">${tracked.Prefix || 'all keys'}</span> since ${exactTime(tracked.Since)}</span>
    <button @click=${() => confirmUntrack(tracked.Prefix)}>Stop tracking…</button>`
}

/** Renders a change as a row that expands to show its diffs.
 * @param {string} key @param {KeyChange} change @param {boolean} isCurrent @param {boolean} open */
function changeRow(key, change, isCurrent, open) {
  const {Index, Time} = change
  return html`<li><p><button class="quiet" aria-expanded=${open} @click=${() => app.updateQuery({at: open ? '-' : String(Index)})}>${icon('expand')}${exactTime(Time)}
        <span class="what">${isFolder(key) ? html`<b class="mono">${change.Key.slice(key.length)}</b> ` : nothing}${Time ? describeChange(change) : nothing}</span></button>
      <span class="origin">${accessor(change.AccessorID)}<span class="number">index ${Index}</span></span></p>
    ${open ? html`<div class="change">${change.versions.slice(0, maxKeys).map(version => html`
        ${isFolder(key) ? html`<p><a class="mono" href=${link('kv', version.Key)}>${version.Key}</a></p>` : nothing}${versionDiff(version)}`)}
      ${change.versions.length > maxKeys ? html`<p class="dim">and ${count(change.versions.length - maxKeys, 'more key')}</p>` : nothing}
      <p class="actions">${Time ? html`<button class="main" @click=${() => confirmRevert(change.Key, Index - 1)}>Undo ${isCurrent ? 'this change' : 'this and later changes'}…</button>` : nothing}
        ${isCurrent || isFolder(key) ? nothing : html`<button @click=${() => confirmRevert(key, Index)}>Restore this version…</button>`}
        ${app.route.page === 'history' || !Time ? nothing : html`<a href=${changeLink(change)}>See what else changed</a>`}</p></div>` : nothing}</li>`
}
