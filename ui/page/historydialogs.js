// The dialogs that revert keys, purge their history, and start or stop tracking a prefix.

import {html, nothing} from './vendor/lit-html.js'
import {app} from './app.js'
import {put, remove} from './api.js'
import {toast} from './components.js'
import {curl, keyOperands, praetor} from './copy.js'
import {close, confirm, show, showForm} from './dialog.js'
import {isFolder, valueDiff} from './historyview.js'
import {count} from './format.js'
import {v1, withParams, withSlashes} from './url.js'

/** @typedef {import('./history.js').Content} Content */
/** @typedef {{Key: string, From: Content | null, To: Content | null}} Step */

/** The number of keys for which the confirmation shows a diff, and the number that it lists. */
const maxDiffs = 20, maxListed = 200

/** @param {string} key */
const nameOf = key => key || 'all keys'

/** @param {'kv' | 'revert' | 'tracked'} endpoint @param {string} key */
const pathOf = (endpoint, key) => v1`history/${endpoint}/${withSlashes(key)}`

/** Returns the arguments that select a key or a folder in a kv command.
 * @param {string} key */
export const keyArguments = key => [...(isFolder(key) ? ['-recurse'] : []), ...keyOperands(key)]

/** Asks the user to confirm restoring a key or folder to its state at a log index. A dry run determines
 * what will change, and check-and-set ensures that nothing else does.
 * @param {string} key @param {number} index */
export async function confirmRevert(key, index) {
  const title = `Revert ${nameOf(key)}?`
  const path = withParams(pathOf('revert', key), {to: index, recurse: isFolder(key)})
  try {
    /** @type {{Changes: Step[] | null, Index: number}} */
    const {Changes: steps, Index: cas} = await put(withParams(path, {'dry-run': true}))
    if (!steps?.length) return inform('Nothing to revert', `The current state is the same as at index ${index}.`)
    confirm({
      title, button: `Revert ${count(steps.length, 'key')}`,
      text: html`<p>This restores the state as of index ${index} in one atomic write, which fails if someone else makes a change first.</p>
        <ol class="revert" tabindex="0" aria-label="Plan">${steps.slice(0, maxListed).map((step, i) => html`<li><p>${!step.To ? 'Delete' : step.From ? 'Change' : 'Recreate'} <b class="mono">${step.Key}</b></p>
          ${i < maxDiffs ? valueDiff(step.From, step.To) : nothing}</li>`)}
          ${steps.length > maxListed ? html`<li class="dim">and ${steps.length - maxListed} more</li>` : nothing}</ol>`,
      copy: [curl(withParams(path, {cas}), {method: 'PUT'}), praetor('kv revert', `-to=${index}`, `-unchanged-since=${cas}`, ...keyArguments(key))],
      async action() {
        await put(withParams(path, {cas})).catch(error => {
          throw error.status === 409 ? new Error('Nothing was reverted, because someone else made a change first. Cancel, and review the history again.') : error
        })
        app.updateQuery({at: ''}) // show the revert itself
        toast(`Reverted ${count(steps.length, 'key')}`)
      },
    })
  } catch (error) {
    inform(`Cannot revert ${nameOf(key)}`, error instanceof Error ? error.message : String(error))
  }
}

/** @param {string} title @param {string} text */
function inform(title, text) {
  show(() => html`<h2>${title}</h2><p role="alert">${text}</p><footer><button @click=${close}>Close</button></footer>`, title)
}

/** @param {string} key */
export function confirmPurge(key) {
  const path = withParams(pathOf('kv', key), {recurse: isFolder(key)})
  confirm({
    title: `Purge the history of ${nameOf(key)}?`, button: 'Purge',
    text: html`<p>Old values will be deleted permanently, and earlier changes can no longer be undone. Current values are not affected, so overwrite a secret before you purge it.</p>
      <p>Existing snapshots and backups still contain the old values, as does the health history if a check printed them, so replace any secret that was exposed.</p>`,
    copy: [curl(path, {method: 'DELETE'}), praetor('kv history', '-purge', ...keyArguments(key))],
    async action() {
      await remove(path)
      toast('History purged')
    },
  })
}

/** @param {string} prefix */
const trackPath = prefix => pathOf('tracked', prefix)

/** @param {string} suggestion the initial prefix */
export function openTrackForm(suggestion) {
  const prefixOf = (/** @type {FormData} */ form) => String(form.get('prefix'))
  showForm({
    title: 'Track changes', button: 'Track',
    fields: html`<label>Key prefix<input name="prefix" value=${suggestion} required autofocus autocomplete="off" spellcheck="false"></label>
      <p class="dim">From now on, the servers keep the old values of all keys that start with this prefix. Anyone who can read a key can read its old values.</p>`,
    copy: form => [curl(trackPath(prefixOf(form)), {method: 'PUT'}), praetor('kv track', ...keyOperands(prefixOf(form)))],
    async action(form) {
      await put(trackPath(prefixOf(form)))
      close()
      toast(`Tracking ${prefixOf(form)}`)
    },
  })
}

/** @param {string} prefix */
export function confirmUntrack(prefix) {
  confirm({
    title: `Stop tracking ${nameOf(prefix)}?`, button: 'Stop tracking',
    text: html`<p>Changes to keys with this prefix will no longer be recorded, and <b>their history will be deleted permanently</b>. This does not affect keys that another tracked prefix covers.</p>`,
    copy: [curl(trackPath(prefix), {method: 'DELETE'}), praetor('kv track', '-stop', '-purge', ...keyOperands(prefix))],
    async action() {
      await remove(trackPath(prefix))
      toast(`Stopped tracking ${nameOf(prefix)}`)
    },
  })
}
