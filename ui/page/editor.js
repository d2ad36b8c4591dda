// The editor for a single key. To avoid losing data, it overwrites only the version that it
// displays, preserves the flags, and shows binary values as hex.

import {html, nothing} from './vendor/lit-html.js'
import {app} from './app.js'
import {link} from './route.js'
import {put, read} from './api.js'
import {writeCommands} from './copy.js'
import {showCommands} from './dialog.js'
import {clearNewKey, drafts, newKey} from './drafts.js'
import {keyError} from './folder.js'
import {openPlanDialog} from './folderdialog.js'
import {withResponse, properties, toast} from './components.js'
import {bytesFrom, bytesOf, diffLines, hexDump, hexError, hexOf, jsonError, textOf, toBase64} from './value.js'
import {size} from './format.js'
import {v1, withSlashes} from './url.js'

/** @typedef {import('./folder.js').Entry & {LockIndex: number, CreateIndex: number}} Entry */
/** @typedef {import('./drafts.js').Draft} Draft */

/** The keys whose write has not returned yet. @type {Set<string>} */
const saving = new Set()

/** @param {string} key */
export const entryPath = key => v1`kv/${withSlashes(key)}?stale`

/** @param {string} key */
export function editor(key) {
  const draft = drafts.get(key)
  const path = entryPath(key)
  if (draft && app.hasResponse(path) && !app.body(path)) {
    return html`<p class="notice warn" role="alert">This key has been deleted. Your edits are still here, and saving will recreate the key.</p>${form(key, null, {...draft, index: 0})}`
  }
  return withResponse(path, 'No such key', ([entry]) => form(key, entry, draft))
}

/** @param {string} key @param {Entry | null} entry @param {Draft} [draft] */
function form(key, entry, draft) {
  const bytes = bytesOf(entry?.Value ?? null)
  const text = textOf(bytes)
  const current = draft ?? {text: text?.text ?? hexOf(bytes), crlf: text?.crlf ?? false, hex: !text, flags: String(entry?.Flags ?? 0), index: entry?.ModifyIndex ?? 0, problem: ''}
  const hasConflict = draft && entry && entry.ModifyIndex !== draft.index && !saving.has(key)
  const hexProblem = draft?.hex ? hexError(current.text) : ''
  const jsonProblem = draft && !draft.hex && jsonError(key, current.text)
  /** @param {Partial<Draft>} changes */
  const edit = changes => { drafts.set(key, {...current, ...changes, problem: ''}); app.draw() }
  const save = () => {
    const latest = drafts.get(key) ?? current // the user may have typed more since the last draw
    if (!saving.has(key) && !(latest.hex && hexError(latest.text))) saveDraft(key, latest, entry ? latest.index : 0)
  }
  return html`
    ${entry?.Session ? html`<p class="notice warn">Locked by <a href=${link('sessions', entry.Session)}>session ${entry.Session.slice(0, 8)}</a>. The lock holder may not expect the value to change.</p>` : nothing}
    ${hasConflict ? conflict(key, entry, current.hex ? hexOf(bytes) : text?.text, current) : nothing}
    ${text || draft ? html`<textarea aria-label="Value of ${key}" spellcheck="false" .value=${current.text} @keydown=${(/** @type {KeyboardEvent} */ e) => saveOnShortcut(e, save)}
        @input=${(/** @type {Event} */ e) => edit({text: /** @type {HTMLTextAreaElement} */ (e.target).value})}></textarea>`
      : html`<p class="notice">Binary data, ${size(bytes.length)}. <button @click=${() => edit({})}>Edit as hex</button></p><pre class="hex" tabindex="0">${hexDump(bytes)}</pre>`}
    ${jsonProblem ? html`<p class="notice warn" role="alert">Invalid JSON: ${jsonProblem}</p>` : nothing}
    ${hexProblem ? html`<p class="notice bad" role="alert">${hexProblem}</p>` : nothing}
    ${current.problem ? html`<p class="notice bad" role="alert">${current.problem}</p>` : nothing}
    <p class="actions">${draft ? html`<button class="main" ?disabled=${!!(hasConflict || hexProblem) || saving.has(key)} @click=${save}>${saving.has(key) ? 'Saving…' : jsonProblem ? 'Save anyway' : 'Save'}</button>
        <button @click=${() => { drafts.delete(key); app.draw() }}>Discard</button>
        <button class="quiet" @click=${() => showCommands(writeCommands(key, bytesFrom(current), current.flags || 0, current.index))}>Copy as</button>` : nothing}
      <label class="flags">Flags <input inputmode="numeric" pattern="[0-9]*" .value=${current.flags} @input=${(/** @type {Event} */ e) => edit({flags: /** @type {HTMLInputElement} */ (e.target).value.replace(/\D/g, '')})}></label>
      <span class="fill"></span><button @click=${() => download(key, bytes)}>Download</button>
      ${entry && !key.endsWith('/') ? planButtons(key) : nothing}</p>
    ${entry ? properties([['Size', size(bytes.length)], ['Modify index', entry.ModifyIndex], ['Create index', entry.CreateIndex], ['Times locked', entry.LockIndex]]) : nothing}`
}

/** Renders the buttons that rename, copy and delete a key or a folder.
 * @param {string} key */
export const planButtons = key => html`<button @click=${() => openPlanDialog('rename', key)}>Rename…</button><button @click=${() => openPlanDialog('copy', key)}>Copy…</button><button class="danger" @click=${() => openPlanDialog('delete', key)}>Delete…</button>`

/** Saves a value as a file. A plain link to the API would not send the token.
 * @param {string} key @param {Uint8Array} bytes */
function download(key, bytes) {
  const href = URL.createObjectURL(new Blob([/** @type {BlobPart} */ (bytes)], {type: 'application/octet-stream'}))
  Object.assign(document.createElement('a'), {href, download: key.slice(key.lastIndexOf('/') + 1)}).click()
  URL.revokeObjectURL(href)
}

/** Renders both versions of a conflicting edit side by side, with buttons to choose one.
 * @param {string} key @param {Entry} entry @param {string | undefined} theirs @param {Draft} mine */
function conflict(key, entry, theirs, mine) {
  const diff = diffLines(theirs ?? '(binary data)', mine.text)
  const lines = (/** @type {{line: string, only: boolean}[]} */ list) => list.slice(0, 400).map(({line, only}) => (only ? html`<mark>${line}</mark>\n` : line + '\n'))
  return html`<section class="conflict" role="alert"><p><b>Someone else changed this key</b> while you were editing. Choose a version, or merge their changes into yours below.</p>
    <div><figure><figcaption>Their version (saved)</figcaption><pre tabindex="0">${lines(diff.left)}</pre></figure><figure><figcaption>Your version (unsaved)</figcaption><pre tabindex="0">${lines(diff.right)}</pre></figure></div>
    <p class="actions"><button @click=${() => { drafts.delete(key); app.draw() }}>Use theirs</button>
      <button @click=${() => { drafts.set(key, {...mine, index: entry.ModifyIndex, problem: ''}); app.draw() }}>Keep mine</button></p></section>`
}

/** @param {KeyboardEvent} event @param {() => void} save */
function saveOnShortcut(event, save) {
  if (!(event.ctrlKey || event.metaKey) || !['s', 'Enter'].includes(event.key)) return
  event.preventDefault()
  save()
}

/** Writes a key with check-and-set. Returns the reason that it was not written, or "".
 * @param {string} key @param {Uint8Array} value @param {string} flags @param {number} index */
async function write(key, value, flags, index) {
  saving.add(key)
  app.draw()
  try {
    if (!await put(v1`kv/${withSlashes(key)}?cas=${index}&flags=${flags || 0}`, /** @type {BodyInit} */ (value))) {
      return index ? 'Not saved: someone else changed this key first.' : 'Not saved: a key with this name already exists.'
    }
    const body = await read(v1`kv/${withSlashes(key)}`).catch(() => null)
    if (body) app.live.responses.set(entryPath(key), {status: 200, leader: true, age: 0, index: '', body})
    toast('Saved')
    return ''
  } catch (error) {
    return error instanceof Error ? error.message : String(error)
  } finally {
    saving.delete(key)
    app.draw()
  }
}

/** @param {string} key @param {Draft} draft @param {number} index the version to replace, or 0 to create the key */
async function saveDraft(key, draft, index) {
  const value = bytesFrom(draft)
  const problem = await write(key, value, draft.flags, index)
  const latest = drafts.get(key)
  /** @type {Entry | undefined} */
  const entry = app.body(entryPath(key))?.[0]
  if (problem) drafts.set(key, {...(latest ?? draft), problem})
  else if (!latest || latest === draft) drafts.delete(key)
  else if (entry && (entry.Value ?? '') === toBase64(value)) drafts.set(key, {...latest, index: entry.ModifyIndex}) // edited while saving
}

/** Renders the form for a new key. A name that ends in a slash creates a folder.
 * @param {string} folder */
export function newKeyForm(folder) {
  const key = () => folder + newKey.name
  const value = () => new TextEncoder().encode(newKey.text)
  /** @param {'name' | 'text'} field */
  const onInput = field => (/** @type {Event} */ e) => { Object.assign(newKey, {[field]: /** @type {HTMLInputElement} */ (e.target).value, problem: ''}); app.draw() }
  /** @param {Event} event */
  function copyAsCommands(event) {
    if (/** @type {HTMLButtonElement} */ (event.currentTarget).form?.reportValidity() && !keyError(key())) showCommands(writeCommands(key(), value(), 0, 0))
  }
  /** @param {SubmitEvent} event */
  async function submit(event) {
    event.preventDefault()
    const created = key()
    if (keyError(created) || saving.has(created)) return
    newKey.problem = await write(created, value(), '0', 0)
    if (newKey.problem) return
    clearNewKey()
    location.hash = link('kv', created)
  }
  const busy = saving.has(key())
  const problem = newKey.problem || (newKey.name && keyError(key()))
  const jsonProblem = newKey.text && jsonError(key(), newKey.text)
  return html`<header><h2>New key</h2></header><form class="new" @submit=${submit}>
    <label>Name<span class="prefixed"><span class="mono dim">${folder}</span><input name="name" required autofocus autocomplete="off" spellcheck="false" ?readonly=${busy} .value=${newKey.name} @input=${onInput('name')}></span></label>
    <label>Value<textarea name="value" spellcheck="false" ?readonly=${busy} .value=${newKey.text} @input=${onInput('text')}></textarea></label>
    <p class="dim">Use slashes to create folders. A name that ends in a slash creates an empty folder.</p>
    ${jsonProblem ? html`<p class="notice warn" role="alert">Invalid JSON: ${jsonProblem}</p>` : nothing}${problem ? html`<p class="notice bad" role="alert">${problem}</p>` : nothing}
    <p class="actions"><button class="main" ?disabled=${busy}>${busy ? 'Saving…' : jsonProblem ? 'Create anyway' : 'Create'}</button><button type="button" @click=${copyAsCommands}>Copy as</button>
      <a class="button" href=${link('kv', folder)} @click=${clearNewKey}>Cancel</a></p></form>`
}
