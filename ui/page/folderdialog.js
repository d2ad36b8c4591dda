// The dialog that renames, copies or deletes a key or a folder. It shows the plan and then runs its
// transactions.

import {html, nothing} from './vendor/lit-html.js'
import {link} from './route.js'
import {ApiError, put, read} from './api.js'
import {curl, deleteCommand} from './copy.js'
import {close, show} from './dialog.js'
import {drafts} from './drafts.js'
import {destination, dryRun, planError, parent, plan, transactions} from './folder.js'
import {commands} from './heading.js'
import {toast} from './components.js'
import {count} from './format.js'
import {v1, withParams, withSlashes} from './url.js'

/** @typedef {import('./folder.js').Action} Action */
/** @typedef {import('./folder.js').Entry} Entry */
/** @typedef {import('./folder.js').Step} Step */
/** @typedef {import('./folder.js').Transaction} Transaction */

const titles = {rename: 'Rename', copy: 'Copy', delete: 'Delete'}
const participles = {rename: 'Renamed', copy: 'Copied', delete: 'Deleted'}

/** The maximum number of plan steps to list. The count above the list includes all steps. */
const maxShownSteps = 200

/** @param {Action} action @param {string} key a folder if it ends in a slash */
export async function openPlanDialog(action, key) {
  const folder = key.endsWith('/')
  /** The keys that remain to be changed, once they are loaded. @type {Entry[] | undefined} */
  let entries
  /** The keys that this dialog has changed. @type {Set<string>} */
  const done = new Set()
  let existing = new Set()
  let to = key, failure = '', busy = false

  const steps = () => plan(action, entries ?? [], key, destination(key, to))
  const obstacle = () => {
    const edited = entries?.find(entry => drafts.has(entry.Key))
    return edited ? `${edited.Key} has unsaved edits. Save or discard them first.` : planError(action, steps(), existing)
  }
  const draw = () => {
    const allSteps = steps(), batches = transactions(action, allSteps), problem = busy ? '' : obstacle()
    const untouched = action !== 'delete' && to === key
    return html`<form class="fields" @submit=${submit}><h2>${titles[action]} ${folder ? 'folder' : 'key'}</h2>
      ${action === 'delete' ? html`<p class="mono">${key}</p>` : html`<label>New name<input autofocus required .value=${to} ?readonly=${busy || done.size > 0} spellcheck="false" autocomplete="off"
        @input=${(/** @type {Event} */ e) => { to = /** @type {HTMLInputElement} */ (e.target).value; failure = ''; redraw() }}></label>`}
      ${entries ? planView(allSteps, batches.length) : html`<p class="dim">Loading keys…</p>`}
      ${failure ? html`<p class="notice bad" role="alert">${failure}</p>` : nothing}${problem && !untouched ? html`<p class="notice warn" role="alert">${problem}</p>` : nothing}
      ${!problem && batches.length === 1 && batches[0].body.length < 4000 ? commands([curl(v1`txn`, {method: 'PUT', body: batches[0].body}), ...(action === 'delete' ? [deleteCommand(entries ?? [])] : [])]) : nothing}
      ${busy ? html`<progress aria-label="Progress" max=${done.size + allSteps.length} value=${done.size}></progress>` : nothing}
      <footer><button type="button" ?disabled=${busy} @click=${close}>${done.size ? 'Close' : 'Cancel'}</button>
        <button class=${action === 'delete' ? 'danger' : 'main'} ?disabled=${busy || !!problem || !allSteps.length}>${titles[action]} ${count(allSteps.length, 'key')}</button></footer></form>`
  }
  const redraw = show(draw, titles[action], () => busy)

  async function loadEntries() {
    const all = /** @type {Entry[]} */ ((await read(withParams(v1`kv/${withSlashes(key)}`, {recurse: folder}))) ?? [])
    entries = all.filter(entry => !done.has(entry.Key))
  }

  async function applyPlan() {
    if (action !== 'delete') existing = new Set((await read(v1`kv/${withSlashes(destination(key, to))}?keys`)) ?? [])
    if (obstacle()) return
    const batches = transactions(action, steps())
    if (batches.length > 1) for (const batch of batches) await send(batch, dryRun(batch))
    for (const batch of batches) {
      await send(batch, batch.body)
      for (const step of batch.steps) done.add(step.from.Key)
      entries = entries?.slice(batch.steps.length)
      redraw()
    }
    close()
    location.hash = link('kv', action === 'delete' ? parent(key) : destination(key, to))
    toast(`${participles[action]} ${count(done.size, 'key')}`)
  }

  /** @param {Event} event */
  async function submit(event) {
    event.preventDefault()
    failure = ''
    busy = true
    redraw()
    await applyPlan().catch(async error => {
      const uncertain = error instanceof ApiError && (error.status === 0 || error.status >= 500)
      const progress = done.size ? `${participles[action]} ${count(done.size, 'key')}, then stopped. The plan lists the remaining keys.` : uncertain ? '' : 'No changes were made.'
      failure = [progress, uncertain ? 'The last request may or may not have taken effect.' : '', error.message].filter(Boolean).join(' ')
      // A folder that was moved or copied into itself would list its new keys as well.
      if (action === 'delete' || !destination(key, to).startsWith(key) || done.size === 0) await loadEntries().catch(() => {})
    })
    busy = false
    redraw()
  }

  await loadEntries().catch(error => { failure = error.message })
  redraw()
}

/** @param {Step[]} steps @param {number} batches the number of transactions */
const planView = (steps, batches) => html`<p><b>${count(steps.length, 'key')}</b>. ${batches <= 1 ? 'The change is applied atomically.'
    : `The change needs ${batches} transactions. All of them are checked before the first one is applied.`}</p>
  <ol class="plan" tabindex="0" aria-label="Plan">${steps.slice(0, maxShownSteps).map(step => html`<li><span>${step.from.Key}</span>${step.to ? html`<b aria-label="becomes">→</b><span>${step.to}</span>` : nothing}</li>`)}
    ${steps.length > maxShownSteps ? html`<li class="dim">and ${steps.length - maxShownSteps} more</li>` : nothing}</ol>`

/** Sends a transaction or its dry run, and throws if one of the planned operations fails.
 * @param {Transaction} batch @param {string} body */
async function send(batch, body) {
  const response = await put(v1`txn`, body).catch(error => {
    if (error.status !== 413 || batch.steps.length > 1) throw error
    throw new Error(`The value of ${batch.steps[0].from.Key} is too large for a transaction. Move it with "praetor kv get" and "praetor kv put", or raise limits.txn_max_req_len.`)
  })
  const failed = /** @type {{OpIndex: number, What: string}[]} */ (response.Errors ?? []).find(error => error.OpIndex < batch.operations)
  if (failed) throw new Error(failed.What)
}
