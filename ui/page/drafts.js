// Unsaved input. It is kept outside the DOM, so that viewing something else does not discard it.

/** An unsaved edit, as text or hex. index is the ModifyIndex that it is based on, or 0 for a new key.
 * @typedef {{text: string, crlf: boolean, hex: boolean, flags: string, index: number, problem: string}} Draft */

/** Edits of existing keys, by key. @type {Map<string, Draft>} */
export const drafts = new Map()

/** The input of the "New key" form, which is the same in every folder. */
export const newKey = {name: '', text: '', problem: ''}

export const clearNewKey = () => { Object.assign(newKey, {name: '', text: '', problem: ''}) }

addEventListener('beforeunload', event => { if (drafts.size || newKey.text) event.preventDefault() })
