// The Key/Value page: the key tree or search results, next to the editor for the selected key.

import {html, nothing} from '../vendor/lit-html.js'
import {app} from '../app.js'
import {link} from '../route.js'
import {curl, keyOperands, praetor} from '../copy.js'
import {drafts} from '../drafts.js'
import {editor, entryPath, newKeyForm, planButtons} from '../editor.js'
import {folders, foldersFirst, listingPath, parent, tree} from '../folder.js'
import {heading} from '../heading.js'
import {keyHistory, keyHistoryPaths} from '../keyhistory.js'
import {emptyList, rows, memoize, filter, sideBySide} from '../list.js'
import {withResponse, empty, icon, isForbidden} from '../components.js'
import {mayBeFiltered} from '../clusterstate.js'
import {count} from '../format.js'
import {v1, withSlashes} from '../url.js'

/** @typedef {import('../app.js').Route} Route */
/** @typedef {import('../folder.js').TreeRow} TreeRow */

const allKeysPath = v1`kv/?keys&stale`

/** The maximum number of folders to watch. An agent accepts 32 paths per connection. */
const maxWatched = 20

/** Returns the folders to watch for a key. For a very deep key, these are the root and the deepest
 * folders.
 * @param {string} key */
const watchedFolders = key => { const all = folders(key); return all.length > maxWatched ? [...all.slice(0, 1), ...all.slice(1 - maxWatched)] : all }

/** @type {import('../app.js').Page} */
export const kv = {
  name: 'kv', title: 'Key/Value', shortcut: 'k', permissions: 'key:read on the key',
  paths: route => [...(route.query.q ? [allKeysPath, ...(isKey(route.id) ? [] : [listingPath(route.id)])] : watchedFolders(route.id).map(listingPath)), ...(route.id ? [entryPath(route.id), ...keyHistoryPaths(route.id)] : [])],
  copy: route => (isKey(route.id) ? [curl(v1`kv/${withSlashes(route.id)}?raw`), praetor('kv get', ...keyOperands(route.id))] : [curl(v1`kv/${withSlashes(route.id)}?recurse`), praetor('kv get', '-recurse', ...keyOperands(route.id))]),
  draw: route => sideBySide(html`
    ${heading(kv, undefined, html`<a class="button" href=${link('kv', parent(route.id + (route.id.endsWith('/') ? 'x' : '')), {new: '1'})}>New key</a>`)}
    ${filter('Search keys')}${route.query.q ? searchResults(route) : treeView(route)}`, detail(route)),
}

/** @param {string} id */
const isKey = id => id !== '' && !id.endsWith('/')

/** @param {Route} route */
function detail(route) {
  if (route.query.new) return newKeyForm(route.id)
  if (isKey(route.id)) {
    // The history needs the same permission as the key, so one notice is enough.
    const denied = isForbidden(app.live.responses.get(entryPath(route.id))?.status ?? 0)
    return html`<header>${breadcrumbs(route.id)}</header>${editor(route.id)}${denied ? nothing : keyHistory(route.id)}`
  }
  return route.id ? html`<header>${breadcrumbs(route.id)}</header>${folder(route.id)}${keyHistory(route.id)}` : nothing
}

/** Renders breadcrumbs that link to each folder of a key.
 * @param {string} key */
const breadcrumbs = key => html`<h2 class="breadcrumbs">${icon(isKey(key) ? 'key' : 'folder')}${folders(parent(key)).slice(1).map(f => html`<a href=${link('kv', f)}>${f.slice(parent(f).length)}</a>`)}<b>${key.slice(parent(key).length)}</b></h2>`

/** The maximum number of entries that a folder's pane lists. The tree and the search reach all of them. */
const maxListed = 200

/** @param {string} key */
const unsavedTag = key => (drafts.has(key) ? html`<span class="tag role">unsaved</span>` : nothing)

/** Renders a folder's entries, and the value of the key with the folder's own name if it has one.
 * @param {string} key a folder */
function folder(key) {
  return withResponse(listingPath(key), 'No such folder', (/** @type {string[]} */ listing) => {
    const names = memoize(listing, key, () => foldersFirst(listing.filter(name => name !== key)))
    return html`<p class="actions"><a class="button" href=${link('kv', key, {new: '1'})}>New key here</a>${planButtons(key)}</p>
      <p class="dim">${count(names.length, 'entry', 'entries')} in this folder.${names.length > maxListed ? html` These are the first ${maxListed}; <a href=${link('kv', '', {q: key})}>search all of them</a>.` : nothing}</p>
      <ul class="lines entries" aria-label="Entries">${names.slice(0, maxListed).map(name => html`<li><a class="branch" href=${link('kv', name)}>${icon(isKey(name) ? 'key' : 'folder')}<span>${name.slice(key.length)}</span>${unsavedTag(name)}</a></li>`)}</ul>
      ${app.body(entryPath(key))?.[0].Value || drafts.has(key) ? html`<h3>Value of the folder's own key</h3>${editor(key)}` : nothing}`
  })
}

/** The tree and its inputs. With 100,000 keys, rebuilding it for every frame would be too slow.
 * @type {{inputs: unknown[], all: TreeRow[]}} */
let treeCache = {inputs: [], all: []}

/** @param {Route} route */
function treeView(route) {
  return withResponse(listingPath(''), mayBeFiltered(listingPath('')) ? 'No keys are visible to your token' : 'No keys yet', () => {
    const watched = new Set(watchedFolders(route.id)) // cached responses for other folders may be stale
    const inputs = [route.id, ...[...watched].map(folder => app.live.responses.get(listingPath(folder)))]
    if (inputs.some((part, i) => part !== treeCache.inputs[i])) {
      treeCache = {inputs, all: tree(route.id, folder => (watched.has(folder) && app.hasResponse(listingPath(folder)) ? app.body(listingPath(folder)) ?? [] : undefined))}
    }
    const {all} = treeCache
    const indent = Math.min(18, 180 / folders(route.id).length) // indent less so that deep keys stay visible
    if (all.length === 0) return emptyList(listingPath(''), 'keys', '', 'Click "New key" to create one.')
    return rows({
      name: 'Keys', items: all, selected: b => b.key === route.id, className: b => (b.open ? 'open' : ''),
      href: b => link('kv', b.open && b.key === route.id ? parent(b.key) : b.key),
      row: b => html`<span class="branch" .style=${`padding-left:${b.depth * indent}px`}>${icon(b.name.endsWith('/') ? 'folder' : 'key')}<span>${b.name}</span>${unsavedTag(b.key)}</span>`,
    })
  })
}

/** @param {Route} route */
function searchResults(route) {
  const text = route.query.q.toLowerCase()
  return withResponse(allKeysPath, 'No keys', (/** @type {string[]} */ keys) => {
    const items = memoize(keys, text, () => keys.filter(key => key.toLowerCase().includes(text)))
    if (items.length === 0) return empty('No matching keys', `There are ${count(keys.length, 'key')}.`)
    return html`<p class="dim found">${count(items.length, 'key')} of ${keys.length.toLocaleString('en')}</p>${rows({
      name: 'Matching keys', items, selected: key => key === route.id, href: key => link('kv', key, {q: route.query.q}), row: key => highlighted(key, text),
    })}`
  })
}

/** Renders a key with the search text highlighted.
 * @param {string} key @param {string} text */
function highlighted(key, text) {
  const i = key.toLowerCase().indexOf(text)
  return html`<span class="branch">${icon('key')}<span>${key.slice(0, i)}<mark>${key.slice(i, i + text.length)}</mark>${key.slice(i + text.length)}</span></span>`
}
