// The page's single dialog element, used for confirmations, forms, search and keyboard help.

import {html, render, nothing} from './vendor/lit-html.js'
import {commands} from './heading.js'

const element = () => /** @type {HTMLDialogElement} */ (document.getElementById('dialog'))

/** The draw function of the open dialog. A late response for an earlier dialog must not replace it. @type {unknown} */
let current

/** Opens the dialog with the content that draw returns. Returns a function that redraws it.
 * @param {() => unknown} draw @param {string} label
 * @param {() => boolean} [keepOpen] called when the user presses Esc, clicks outside or leaves the page; true refuses that */
export function show(draw, label, keepOpen = () => false) {
  const dialog = element()
  current = draw
  const redraw = () => { if (current === draw) render(draw(), dialog) }
  render(nothing, dialog)
  redraw()
  dialog.setAttribute('aria-label', label)
  if (!dialog.open) dialog.showModal()
  const guard = (/** @type {Event} */ e) => { if (dialog.open && keepOpen()) e.preventDefault() }
  dialog.onclick = e => { if (e.target === dialog && !keepOpen()) close() }
  dialog.oncancel = window.onbeforeunload = guard
  document.onkeydown = e => { if (e.key === 'Escape') guard(e) } // a browser lets a page refuse only one cancel event in a row
  return redraw
}

export const close = () => element().close()

/** Shows the commands that are equivalent to submitting a form.
 * @param {import('./copy.js').Command[]} copy */
export const showCommands = copy => { show(() => html`<h2>Equivalent commands</h2>${commands(copy)}<footer><button @click=${close}>Close</button></footer>`, 'Commands') }

/** Asks the user to confirm a change, and shows the equivalent commands.
 * @param {{title: string, text: unknown, button: string, copy: import('./copy.js').Command[], action: () => Promise<void>}} change */
export function confirm({title, text, button, copy, action}) {
  let problem = '', busy = false
  const redraw = show(() => html`<h2>${title}</h2><div>${text}</div>${commands(copy)}
    ${problem ? html`<p class="notice bad" role="alert">${problem}</p>` : nothing}
    <footer><button @click=${close}>Cancel</button><button class="danger" ?disabled=${busy} @click=${onConfirm}>${button}</button></footer>`, title, () => busy)
  async function onConfirm() {
    busy = true
    redraw()
    try {
      await action()
      close()
    } catch (error) {
      problem = error instanceof Error ? error.message : String(error)
    }
    busy = false
    redraw()
  }
}

/** Shows a form. If action fails, the input is preserved. On success, action must close the dialog
 * itself.
 * @param {{title: string, fields: unknown, button: string, copy?: (formData: FormData) => import('./copy.js').Command[], action: (formData: FormData) => Promise<void>}} form */
export function showForm({title, fields, button, copy, action}) {
  let problem = '', busy = false, commandsVisible = false, edited = false
  const formData = () => new FormData(element().querySelector('form') ?? undefined)
  const redraw = show(() => html`<form class="fields" @submit=${submit} @input=${() => { edited = true; redraw() }}><h2>${title}</h2>${fields}
    ${copy && commandsVisible ? commands(copy(formData())) : nothing}${problem ? html`<p class="notice bad" role="alert">${problem}</p>` : nothing}
    <footer>${copy ? html`<button type="button" class="quiet" @click=${() => { commandsVisible = !commandsVisible; redraw() }}>Copy as</button>` : nothing}
      <button type="button" @click=${close}>Cancel</button><button class="main" ?disabled=${busy}>${button}</button></footer></form>`, title, keepOpen)
  function keepOpen() {
    if (edited) problem = 'You have unsaved input. Click Cancel to discard it.'
    redraw()
    return edited
  }
  /** @param {Event} event */
  async function submit(event) {
    event.preventDefault()
    problem = ''
    busy = true
    redraw()
    await action(formData()).catch(error => { problem = error.message })
    busy = false
    redraw()
  }
}
