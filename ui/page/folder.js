// Operations on folders of keys. Each starts as a plan that the user can review, and then runs as
// transactions that either make exactly the planned changes or fail.

import {encode} from './route.js'

/** @typedef {{Key: string, Value: string | null, Flags: number | string, ModifyIndex: number, Session?: string}} Entry */
/** @typedef {{from: Entry, to: string}} Step "to" is "" for a deletion */
/** @typedef {'rename' | 'copy' | 'delete'} Action */

/** Limits for one transaction. */
const maxOperations = 128
const maxBytes = 400_000 // the limit of 512 KiB also counts field names

/** @param {Action} action @param {Entry[]} entries @param {string} from @param {string} to @returns {Step[]} */
export function plan(action, entries, from, to) {
  return entries.map(entry => ({from: entry, to: action === 'delete' ? '' : to + entry.Key.slice(from.length)}))
}

/** Returns the reason that a plan cannot be applied, or "".
 * @param {Step[]} steps @param {Set<string>} existing existing keys */
export function planError(steps, existing) {
  const locked = steps.find(step => step.from.Session && !(step.to && step.to === step.from.Key))
  const conflict = steps.find(step => step.to && existing.has(step.to))
  if (conflict) return conflict.to === conflict.from.Key ? 'The new name is the same as the old one.' : `The key ${conflict.to} already exists.`
  if (locked) return `${locked.from.Key} is locked by a session.`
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

/** Splits a plan into transaction bodies. If it fits in one, the plan is applied atomically.
 * @param {Action} action @param {Step[]} steps @returns {string[]} */
export function transactions(action, steps) {
  /** @type {string[][]} */
  const bodies = [[]]
  let bytes = 0
  const perStep = action === 'rename' ? 2 : 1
  for (const step of steps) {
    const texts = operations(action, step).map(operation => stringify(operation))
    const size = texts.join().length
    const last = bodies[bodies.length - 1]
    if (last.length > 0 && (last.length + perStep > maxOperations || bytes + size > maxBytes)) {
      bodies.push([])
      bytes = 0
    }
    bodies[bodies.length - 1].push(...texts)
    bytes += size
  }
  return bodies.map(body => '[' + body.join(',') + ']')
}

/** Encodes value as JSON, turning large flags back into numbers. See parseJSON.
 * @param {unknown} value */
function stringify(value) {
  return JSON.stringify(value).replace(/"Flags":"(\d+)"/g, '"Flags":$1')
}

/** @param {string} key @returns {string} the parent folder of a key or folder, such as "a/b/" */
export function parent(key) {
  return key.slice(0, key.lastIndexOf('/', key.length - 2) + 1)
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
export const listingPath = folder => `/v1/kv/${encode(folder)}?keys&separator=/&stale`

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
    const sorted = [...names.filter(name => name.endsWith('/')), ...names.filter(name => !name.endsWith('/'))]
    return sorted.flatMap(name => {
      const open = ancestors.has(name)
      return [{key: name, name: name.slice(folder.length), depth, open}, ...(open ? subtree(name, depth + 1) : [])]
    })
  }
  return subtree('', 0)
}
