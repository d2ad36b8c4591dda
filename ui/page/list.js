// A virtualized list: only the visible rows are in the DOM. All rows have the same height, so the
// scroll position determines which are visible.

import {html, nothing} from './vendor/lit-html.js'
import {app} from './app.js'
import {link} from './route.js'
import {mayBeFiltered} from './clusterstate.js'
import {empty, icon} from './components.js'

/** @typedef {import('./app.js').Template} Template */

/** @template T
 * @typedef {object} Rows
 * @property {string} name the list's label for screen readers
 * @property {T[]} items
 * @property {(item: T) => string} href the row's link target
 * @property {(item: T) => boolean} selected
 * @property {(item: T) => Template} row the row's content
 * @property {(item: T) => string} [className] the row's CSS class
 */

/** The height of a row in pixels. It must match style.css. */
const rowHeight = 44

/** The scroll position and selected row of each list, by name.
 * @type {Map<string, {top: number, href: string, selectedIndex: number}>} */
const listStates = new Map()

/** The name of the list that was drawn last. The next list reuses its DOM elements. */
let lastDrawn = ''

/** @type {WeakMap<object, {query: string, result: any}>} */
const results = new WeakMap()

/** Caches the result of compute until the response or the query changes. A list is redrawn 60 times per
 * second while it scrolls.
 * @template T @param {object} response @param {string} query @param {() => T[]} compute @returns {T[]} */
export function memoize(response, query, compute) {
  const last = results.get(response)
  if (last?.query === query) return last.result
  const result = compute()
  results.set(response, {query, result})
  return result
}

/** @template T @param {Rows<T>} rows @returns {Template} */
export function rows({name, items, href, selected, row, className}) {
  const state = listStates.get(name) ?? {top: 0, href: '', selectedIndex: -1}
  listStates.set(name, state)
  const selectedIndex = items.findIndex(selected)
  app.list = {hrefs: /** @type {any} */ ({length: items.length, at: (/** @type {number} */ i) => href(items[i])}), selected: selectedIndex}
  const first = Math.max(0, Math.min(Math.floor(state.top / rowHeight), items.length) - 8)
  const visible = items.slice(first, first + Math.ceil(innerHeight / rowHeight) + 16)
  if (lastDrawn !== name || !listElement()) app.draw(() => scroll(state.top))
  lastDrawn = name
  if (selectedIndex >= 0) {
    const moved = selectedIndex !== state.selectedIndex && isVisible(state.selectedIndex, state.top)
    if (moved || state.href !== href(items[selectedIndex])) app.draw(() => reveal(selectedIndex))
    Object.assign(state, {href: href(items[selectedIndex]), selectedIndex})
  }
  return html`<div class="rows" tabindex="-1" @scroll=${(/** @type {Event} */ e) => { state.top = /** @type {HTMLElement} */ (e.target).scrollTop; app.draw() }}>
    <ul aria-label=${name} .style=${`height:${items.length * rowHeight}px;padding-top:${first * rowHeight}px`}>
      ${visible.map((item, i) => html`<li aria-setsize=${items.length} aria-posinset=${first + i + 1}>
        <a class="row ${className?.(item) ?? ''}" href=${href(item)} aria-current=${first + i === selectedIndex ? 'true' : nothing}>${row(item)}</a></li>`)}
    </ul></div>`
}

const listElement = () => /** @type {HTMLElement | null} */ (document.querySelector('.rows'))

/** @param {number} top */
function scroll(top) {
  const list = listElement()
  if (list) list.scrollTop = top
}

/** Reports whether row i is visible at scroll position top.
 * @param {number} i @param {number} top */
const isVisible = (i, top) => (i + 1) * rowHeight > top && i * rowHeight < top + (listElement()?.clientHeight ?? 0)

/** Scrolls the list so that row i is visible.
 * @param {number} i */
function reveal(i) {
  const {scrollTop = 0, clientHeight = 0} = listElement() ?? {}
  scroll(Math.min(i * rowHeight, Math.max(scrollTop, (i + 1) * rowHeight - clientHeight)))
}

/** Renders an empty list, and says why it is empty: a filter, ACLs, or because nothing exists.
 * @param {string} path the list's API path @param {string} noun in the plural @param {string | undefined} query @param {string} [advice] how to add an item */
export function emptyList(path, noun, query, advice = '') {
  if (query) return empty(`No matching ${noun}`, mayBeFiltered(path) ? 'Some may be hidden from your token.' : '')
  return mayBeFiltered(path) ? empty(`No ${noun} are visible to your token`) : empty(`No ${noun} yet`, advice)
}

/** Renders the filter field of a list. Its value is stored in the route.
 * @param {string} placeholder @param {string} [name] the query parameter */
export const filter = (placeholder, name = 'q') => html`<label class="filter">${icon('search')}
  <input type="search" aria-label=${placeholder} placeholder=${placeholder} .value=${app.route.query[name] ?? ''} spellcheck="false" autocomplete="off"
    @input=${(/** @type {Event} */ e) => app.updateQuery({[name]: /** @type {HTMLInputElement} */ (e.target).value})}><kbd>/</kbd></label>`

/** Renders a list next to the details of the selected item. A narrow screen shows only one of the two.
 * @param {Template} list @param {Template | typeof nothing} detail */
export const sideBySide = (list, detail) => html`<div class="split ${detail === nothing ? '' : 'open'}">
  <section class="list">${list}</section>${detail === nothing ? nothing : html`<article class="detail" tabindex="-1">
    <a class="up" href=${link(app.route.page, '', app.route.query)}>${icon('back')} All</a>${detail}</article>`}</div>`
