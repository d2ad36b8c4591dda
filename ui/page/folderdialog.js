// The dialog that renames, copies or deletes a key or a folder. It shows the plan and then runs its
// transactions.

import {html, nothing} from './vendor/lit-html.js'
import {encode, link} from './route.js'
import {put, read} from './api.js'
import {curl, praetor} from './copy.js'
import {close, show} from './dialog.js'
import {planError, parent, plan, transactions} from './folder.js'
import {commands} from './heading.js'
import {toast} from './components.js'
import {count} from './format.js'

/** @typedef {import('./folder.js').Action} Action */
/** @typedef {import('./folder.js').Entry} Entry */

const titles = {rename: 'Rename', copy: 'Copy', delete: 'Delete'}

/** The maximum number of plan steps to list. The count above the list includes all steps. */
const maxShownSteps = 200

/** @param {Action} action @param {string} key a folder if it ends in a slash */
export async function openPlanDialog(action, key) {
  const folder = key.endsWith('/')
  /** @type {Entry[]} */
  let entries = []
  let existing = new Set()
  let to = key
  let problem = 'Loading keys…'
  let done = 0

  const target = () => (folder && !to.endsWith('/') ? to + '/' : to)
  const steps = () => plan(action, entries, key, target())
  const currentError = () => problem || planError(steps(), existing)
  const redraw = show(() => {
    const allSteps = steps()
    const bodies = transactions(action, allSteps)
    const errorText = currentError()
    return html`<h2>${titles[action]} ${folder ? 'folder' : 'key'}</h2>
      ${action === 'delete' ? html`<p class="mono">${key}</p>` : html`<label>New name<input autofocus .value=${to} spellcheck="false" autocomplete="off" @change=${loadExisting} @input=${(/** @type {Event} */ e) => { to = /** @type {HTMLInputElement} */ (e.target).value; redraw() }}></label>`}
      <p><b>${count(allSteps.length, 'key')}</b>. ${bodies.length === 1 ? 'The change is applied atomically.' : `The change is too large for one transaction. It runs as ${bodies.length} transactions and stops at the first failure.`}</p>
      <ol class="plan" tabindex="0" aria-label="Plan">${allSteps.slice(0, maxShownSteps).map(step => html`<li><span>${step.from.Key}</span>${step.to ? html`<b aria-label="becomes">→</b><span>${step.to}</span>` : nothing}</li>`)}
        ${allSteps.length > maxShownSteps ? html`<li class="dim">and ${allSteps.length - maxShownSteps} more</li>` : nothing}</ol>
      ${bodies.length === 1 && bodies[0].length < 4000 ? commands([curl('txn', {method: 'PUT', body: bodies[0]}), ...(action === 'delete' ? [praetor('kv delete', ...(folder ? ['-recurse'] : []), key)] : [])]) : nothing}
      ${errorText ? html`<p class="notice warn" role="alert">${errorText}</p>` : nothing}${done ? html`<progress max=${bodies.length} value=${done}></progress>` : nothing}
      <footer><button @click=${close}>Cancel</button><button class=${action === 'delete' ? 'danger' : 'main'} ?disabled=${!!errorText || !allSteps.length} @click=${applyPlan}>${titles[action]} ${count(allSteps.length, 'key')}</button></footer>`
  }, titles[action])

  /** Loads the keys that already exist under the new name. */
  async function loadExisting() {
    existing = new Set(action === 'delete' ? [] : (await read(`kv/${encode(target())}?keys`)) ?? [])
    redraw()
  }

  async function applyPlan() {
    try {
      await loadExisting()
      if (currentError()) return
      for (const body of transactions(action, steps())) {
        const response = await put('txn', body)
        if (response.Errors) throw new Error(response.Errors[0].What)
        done++
        redraw()
      }
      close()
      location.hash = link('kv', action === 'delete' ? parent(key) : target())
      toast(`${{rename: 'Renamed', copy: 'Copied', delete: 'Deleted'}[action]} ${count(entries.length, 'key')}`)
    } catch (error) {
      problem = (done ? `Stopped after ${done} transactions: ` : 'No changes were made: ') + (error instanceof Error ? error.message : error)
      redraw()
    }
  }

  try {
    entries = (await read(`kv/${encode(key)}${folder ? '?recurse' : ''}`)) ?? []
    problem = ''
    await loadExisting()
  } catch (error) {
    problem = String(error)
    redraw()
  }
}
