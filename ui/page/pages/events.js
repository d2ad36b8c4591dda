// The Events page: lists and fires user events.

import {html, nothing} from '../vendor/lit-html.js'
import {put} from '../api.js'
import {curl, operands, praetor} from '../copy.js'
import {selectedDC} from '../datacenter.js'
import {showCommands} from '../dialog.js'
import {heading} from '../heading.js'
import {withResponse, icon, toast} from '../components.js'
import {isRemoteDC} from '../clusterstate.js'
import {bytesOf, hexDump, textOf} from '../value.js'
import {v1} from '../url.js'

/** @typedef {{ID: string, Name: string, Payload: string | null, NodeFilter: string, ServiceFilter: string, TagFilter: string, LTime: number}} UserEvent */

const eventsPath = v1`event/list`

/** @type {import('../app.js').Page} */
export const events = {
  name: 'events', title: 'Events', shortcut: 'e', permissions: 'event:read on the event',
  paths: () => [eventsPath],
  copy: () => [curl(v1`event/list`), praetor('watch', '-type=event')],
  draw: () => html`${heading(events)}<div class="columns">
    <section><h2>User events</h2>${isRemoteDC() ? html`<p class="notice">This list shows events in the agent's own datacenter. Events that you fire here are sent to ${selectedDC}.</p>` : nothing}${withResponse(eventsPath, 'None', (/** @type {UserEvent[]} */ list) => html`<ul class="lines">${[...list].reverse().map(event => html`<li>${icon('events')}<b>${event.Name}</b>
        <span class="mono payload">${payload(event)}</span><span class="fill"></span><span class="dim">${[event.NodeFilter, event.ServiceFilter, event.TagFilter].filter(Boolean).join(' ')}</span></li>`)}</ul>
        ${list.length ? nothing : html`<p class="dim">This agent has no recent events.</p>`}`)}
      <form class="fire" @submit=${fire}><input name="name" required placeholder="Name" aria-label="Event name"><input name="payload" placeholder="Payload" aria-label="Payload"><button>Fire</button>
        <button type="button" class="quiet" title="Show equivalent commands" aria-label="Copy as" @click=${copyAsCommands}>${icon('copy')}</button></form></section></div>`,
}

/** @param {UserEvent} event */
function payload({Payload}) {
  const bytes = bytesOf(Payload)
  return textOf(bytes)?.text ?? hexDump(bytes, 1)
}

/** Reads the form's current values.
 * @param {HTMLFormElement} form */
function readForm(form) {
  const fields = new FormData(form)
  const name = String(fields.get('name'))
  return {name, payload: String(fields.get('payload')), path: v1`event/fire/${name}`}
}

/** @param {Event} event */
function copyAsCommands(event) {
  const form = /** @type {HTMLButtonElement} */ (event.currentTarget).form
  if (!form?.reportValidity()) return
  const {name, payload, path} = readForm(form)
  showCommands([curl(path, {method: 'PUT', body: payload}), praetor('event', `-name=${name}`, ...(payload ? operands(payload) : []))])
}

/** @param {SubmitEvent} event */
async function fire(event) {
  event.preventDefault()
  const form = /** @type {HTMLFormElement} */ (event.target)
  const {path, payload} = readForm(form)
  try {
    await put(path, payload)
    form.reset()
    toast('Event fired')
  } catch (error) {
    toast(String(error))
  }
}
