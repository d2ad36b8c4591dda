// Operations on folders of keys. Each starts as a plan that the user can review, and then runs as
// transactions that either make exactly the planned changes or fail.

import {v1, withSlashes} from './url.js'


/** @typedef {{Key: string, Value: string | null, Flags: number | string, ModifyIndex: number, Session?: string}} Entry */
/** @typedef {{from: Entry, to: string}} Step "to" is "" for a deletion */
/** @typedef {'rename' | 'copy' | 'delete'} Action */

/** @typedef {{steps: Step[], operations: number, body: string}} Transaction */

/** Limits for one transaction: the agent's defaults, less room for the operation that dryRun adds. */
const maxOperations = 127
const maxBytes = 500_000

/** Returns the new name of a key or folder. As with mv, a key that is moved into a folder keeps its base name.
 * @param {string} from @param {string} to as typed */
export function destination(from, to) {
  if (from.endsWith('/')) return to === '' || to.endsWith('/') ? to : to + '/'
  return to.endsWith('/') ? to + from.slice(parent(from).length) : to
}

/** Returns the reason that a name cannot be a key, or "". A browser would resolve dot segments before
 * the agent could reject them, and send the request to a different path.
 * @param {string} key */
export function keyError(key) {
  if (key === '') return 'Enter a name.'
  return key.split('/').some(part => part === '.' || part === '..') ? 'A name cannot contain "." or ".." between slashes.' : ''
}

/** @param {Action} action @param {Entry[]} entries @param {string} from @param {string} to @returns {Step[]} */
export function plan(action, entries, from, to) {
  return entries.map(entry => ({from: entry, to: action === 'delete' ? '' : to + entry.Key.slice(from.length)}))
}

/** Returns the reason that a plan cannot be applied, or "".
 * @param {Action} action @param {Step[]} steps @param {Set<string>} existing existing keys */
export function planError(action, steps, existing) {
  for (const {from, to} of steps) {
    if (action !== 'copy' && from.Session) return `${from.Key} is locked by a session.`
    if (action === 'delete') continue
    if (to === from.Key) return 'The new name is the same as the old one.'
    if (existing.has(to)) return `The key ${to} already exists.`
    if (keyError(to)) return keyError(to)
  }
  return ''
}

/** Returns the transaction operations for a step. They fail if the key has changed since the plan was
 * made, or if the new name already exists.
 * @param {Action} action @param {Step} step */
function operations(action, {from, to}) {
  const write = {KV: {Verb: 'cas', Key: to, Value: from.Value ?? '', Flags: from.Flags, Index: 0}}
  const remove = {KV: {Verb: 'delete-cas', Key: from.Key, Index: from.ModifyIndex}}
  return action === 'copy' ? [write] : action === 'delete' ? [remove] : [write, remove]
}

/** Splits a plan into transactions. If it fits in one, the plan is applied atomically. A step that
 * exceeds maxBytes gets its own transaction, because the agent may have a higher limit.
 * @param {Action} action @param {Step[]} steps @returns {Transaction[]} */
export function transactions(action, steps) {
  /** @type {{steps: Step[], texts: string[], bytes: number}[]} */
  const batches = []
  const encoder = new TextEncoder()
  for (const step of steps) {
    const texts = operations(action, step).map(stringify)
    const bytes = encoder.encode(texts.join()).length + 1
    let last = batches.at(-1)
    if (!last || last.texts.length + texts.length > maxOperations || last.bytes + bytes > maxBytes) batches.push(last = {steps: [], texts: [], bytes: 0})
    last.steps.push(step)
    last.texts.push(...texts)
    last.bytes += bytes
  }
  return batches.map(({steps, texts}) => ({steps, operations: texts.length, body: `[${texts.join()}]`}))
}

/** Returns a body that makes the agent check a transaction's size, permissions and conditions without
 * applying it. It appends a lock without a session, which always fails; the response lists every
 * operation that failed.
 * @param {Transaction} transaction */
export const dryRun = ({steps: [{from, to}], body}) => `${body.slice(0, -1)},${stringify({KV: {Verb: 'lock', Key: to || from.Key}})}]`

/** Encodes value as JSON, turning large flags back into numbers. See parseJSON.
 * @param {unknown} value */
function stringify(value) {
  return JSON.stringify(value).replace(/"Flags":"(\d+)"/g, '"Flags":$1')
}

/** @param {string} key @returns {string} the parent folder of a key or folder, such as "a/b/" */
export function parent(key) {
  return key.slice(0, key.slice(0, -1).lastIndexOf('/') + 1)
}

/** Returns the folders that contain a key: "a/b/c" gives "", "a/", "a/b/".
 * @param {string} key @returns {string[]} */
export function folders(key) {
  const ancestors = ['']
  for (let i = key.indexOf('/'); i >= 0; i = key.indexOf('/', i + 1)) ancestors.push(key.slice(0, i + 1))
  return ancestors
}

/** Returns the API path that lists a folder.
 * @param {string} folder */
export const listingPath = folder => v1`kv/${withSlashes(folder)}?keys&separator=/&stale`

/** @param {string[]} names */
export const foldersFirst = names => [...names.filter(name => name.endsWith('/')), ...names.filter(name => !name.endsWith('/'))]

/** @typedef {{key: string, name: string, depth: number, open: boolean}} TreeRow */

/** Returns the rows of the key tree, with folders first and the ancestors of key expanded. If a
 * folder's contents are unknown, only the path to key is shown.
 * @param {string} key @param {(folder: string) => string[] | undefined} childrenOf @returns {TreeRow[]} */
export function tree(key, childrenOf) {
  const steps = [...folders(key), key]
  const ancestors = new Set(folders(key))
  /** @param {string} folder @param {number} depth @returns {TreeRow[]} */
  const subtree = (folder, depth) => {
    const next = steps[steps.indexOf(folder) + 1]
    const names = (childrenOf(folder) ?? [next]).filter(name => name !== folder)
    return foldersFirst(names).flatMap(name => {
      const open = ancestors.has(name)
      return [{key: name, name: name.slice(folder.length), depth, open}, ...(open ? subtree(name, depth + 1) : [])]
    })
  }
  return subtree('', 0)
}
