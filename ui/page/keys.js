// Keyboard shortcuts. Everything on the page is reachable without a mouse.

import {html} from './vendor/lit-html.js'
import {app} from './app.js'
import {link} from './route.js'
import {show} from './dialog.js'
import {pages} from './pages.js'
import {openPalette} from './palette.js'

/** @type {[string, string][]} */
const shortcuts = [
  ['/', 'Filter the list'], [': or Ctrl-K', 'Search pages, services, nodes and keys'], ['↓ ↑ or j k', 'Select the next or previous row'], ['Enter', 'Focus the details'],
  ['Esc', 'Back to the list'], ['?', 'Show these shortcuts'], ...pages.map(page => /** @type {[string, string]} */ (['g ' + page.shortcut, page.title])),
]

export function showHelp() {
  show(() => html`<h2>Keyboard shortcuts</h2><dl class="keys">${shortcuts.map(([key, description]) => html`<div><dt>${key.split(' ').map(k => (k === 'or' ? ' or ' : html`<kbd>${k}</kbd>`))}</dt><dd>${description}</dd></div>`)}</dl>`, 'Keyboard shortcuts')
}

/** Whether the previous key was "g", so that the next key selects a page. */
let awaitingPageKey = false

export function listenForShortcuts() {
  addEventListener('keydown', event => {
    const {key, ctrlKey, metaKey, altKey} = event
    const target = /** @type {HTMLElement} */ (event.target)
    if (document.querySelector('dialog[open]')) return
    if (key === 'k' && (ctrlKey || metaKey)) return runShortcut(event, openPalette)
    if (ctrlKey || metaKey || altKey) return
    const filtering = target.matches('.filter input')
    if (target.matches('input, textarea, select') && !(filtering && ['ArrowDown', 'ArrowUp', 'Enter', 'Escape'].includes(key))) return
    if (awaitingPageKey) {
      awaitingPageKey = false
      const page = pages.find(p => p.shortcut === key)
      if (page) return runShortcut(event, () => { location.hash = link(page.name) })
    }
    const action = actions[key]
    if (action && !(key === 'Enter' && target.matches('a, button, summary')) && !(key.startsWith('Arrow') && target.closest('.detail'))) runShortcut(event, () => action(target))
  })
}

/** @param {Event} event @param {() => void} action */
function runShortcut(event, action) {
  event.preventDefault()
  action()
}

/** @type {Record<string, (target: HTMLElement) => void>} */
const actions = {
  '/': () => /** @type {HTMLInputElement | null} */ (document.querySelector('.filter input'))?.select(),
  ':': openPalette,
  '?': showHelp,
  g: () => { awaitingPageKey = true },
  j: () => move(1),
  k: () => move(-1),
  ArrowDown: () => move(1),
  ArrowUp: () => move(-1),
  Enter: () => (app.list.selected < 0 ? move(1) : /** @type {HTMLElement | null} */ (document.querySelector('.detail'))?.focus()),
  Escape: target => {
    if (target.matches('input')) return target.blur()
    if (target.closest('.detail') && target.matches('summary, a, button')) return focusSelected()
    if (app.route.id) location.hash = link(app.route.page, '', app.route.query)
  },
}

/** Moves the selection by delta rows, and focuses the new row so that screen readers announce it.
 * @param {number} delta */
function move(delta) {
  app.drawNow()
  const {hrefs, selected} = app.list
  const next = selected < 0 ? 0 : selected + delta
  if (next < 0 || next >= hrefs.length) return
  location.replace(/** @type {string} */ (hrefs.at(next)))
  const filter = document.activeElement?.matches('.filter input')
  if (!filter) addEventListener('hashchange', () => app.draw(focusSelected), {once: true})
}

const focusSelected = () => /** @type {HTMLElement | null} */ (document.querySelector('.rows [aria-current=true]'))?.focus({preventScroll: true})
