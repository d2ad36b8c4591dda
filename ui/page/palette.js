// The global search across pages, services, nodes and keys.

import {html} from './vendor/lit-html.js'
import {read} from './api.js'
import {link} from './route.js'
import {close, show} from './dialog.js'
import {icon} from './components.js'
import {find} from './find.js'
import {pages} from './pages.js'
import {v1} from './url.js'

/** @typedef {import('./find.js').SearchItem} SearchItem */

/** @returns {Promise<SearchItem[]>} */
async function loadItems() {
  const [services, nodes, keys] = await Promise.all([v1`catalog/services?stale`, v1`catalog/nodes?stale`, v1`kv/?keys&stale`].map(path => read(path).catch(() => null)))
  return [
    ...Object.entries(services ?? {}).map(([name, tags]) => ({kind: 'services', name, detail: tags.join(' '), href: link('services', name)})),
    ...(nodes ?? []).map((/** @type {any} */ n) => ({kind: 'nodes', name: n.Node, detail: n.Address, href: link('nodes', n.Node)})),
    ...(keys ?? []).map((/** @type {string} */ key) => ({kind: 'kv', name: key, detail: '', href: link('kv', key)})),
  ]
}

export function openPalette() {
  /** @type {SearchItem[]} */
  let items = pages.map(page => ({kind: page.name, name: page.title, detail: 'page', href: link(page.name)}))
  let text = ''
  let selected = 0
  const results = () => find(items, text)
  const openSelected = () => {
    const item = results()[selected]
    if (!item) return
    close()
    location.hash = item.href
  }
  const redraw = show(() => html`<div class="palette">
    <label class="filter">${icon('search')}<input role="combobox" aria-expanded="true" aria-controls="found" aria-activedescendant="found-${selected}" aria-label="Search"
      placeholder="Search services, nodes, tags, addresses and keys" autofocus spellcheck="false" autocomplete="off" @input=${onInput} @keydown=${onKeyDown}></label>
    <ul id="found" role="listbox" aria-label="Results">${results().map((item, i) => html`<li id="found-${i}" role="option" aria-selected=${i === selected} @click=${() => { selected = i; openSelected() }}>
      ${icon(item.kind)}<b>${item.name}</b><span class="dim">${item.detail}</span></li>`)}</ul></div>`, 'Search')
  loadItems().then(list => { items = [...items, ...list]; redraw() }, () => {})

  /** @param {Event} event */
  function onInput(event) {
    text = /** @type {HTMLInputElement} */ (event.target).value
    selected = 0
    redraw()
  }

  /** @param {KeyboardEvent} event */
  function onKeyDown(event) {
    const step = {ArrowDown: 1, ArrowUp: -1}[event.key]
    if (event.key === 'Enter') openSelected()
    if (!step) return
    event.preventDefault()
    selected = Math.max(0, Math.min(results().length - 1, selected + step))
    redraw()
  }
}
