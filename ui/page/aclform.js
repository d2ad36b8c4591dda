// Dialogs that create, edit and delete tokens, policies and roles.

import {html, nothing} from './vendor/lit-html.js'
import {isBuiltIn, applyForm, idFlag, idOf, identities, nameOf, pathOf, plural, saveCommands} from './acl.js'
import {link} from './route.js'
import {putWithWarnings, read, remove} from './api.js'
import {curl, praetor} from './copy.js'
import {close, confirm, showForm, show} from './dialog.js'
import {toast} from './components.js'
import {currentDC} from './clusterstate.js'
import {joinNames} from './format.js'
import {v1} from './url.js'

/** @typedef {import('./acl.js').Kind} Kind */
/** @typedef {import('./acl.js').Item} Item */

const exampleRules = 'key_prefix "config/" { policy = "read" }\nservice "web" { policy = "write" }\nnode_prefix "" { policy = "read" }'

/** @param {string} label @param {string} name @param {string} [value] @param {string} [placeholder] */
const field = (label, name, value = '', placeholder = '') =>
  html`<label>${label}<input name=${name} value=${value} placeholder=${placeholder} ?required=${name === 'name'} autocomplete="off" spellcheck="false"></label>`

/** Renders a checkbox for each policy or role, with the linked ones first.
 * @param {Kind} kind @param {Item[]} [linked] */
async function checkboxes(kind, linked = []) {
  /** @type {Item[]} */
  const all = await read(v1`acl/${plural[kind].toLowerCase()}`)
  const others = all.filter(item => !linked.some(l => l.ID === item.ID)).sort((a, b) => nameOf(a).localeCompare(nameOf(b)))
  return html`<fieldset><legend>${plural[kind]}</legend>${all.length ? nothing : 'None yet.'}${[...linked, ...others].map((item, i) => html`
    <label class="check"><input type="checkbox" name=${kind} value=${item.ID} ?checked=${i < linked.length}> ${item.Name}</label>`)}</fieldset>`
}

/** @param {Kind} kind @param {Item} item */
async function formFields(kind, item) {
  const names = [kind === 'token' ? nothing : field('Name', 'name', item.Name), field('Description', 'description', item.Description)]
  if (kind === 'policy') {
    return [names, html`<label>Rules<textarea name="rules" spellcheck="false" placeholder=${exampleRules} ?readonly=${isBuiltIn(item)} .value=${item.Rules ?? ''}></textarea></label>`,
      field('Datacenters', 'datacenters', item.Datacenters?.join(' '), 'all')]
  }
  const {services, nodes} = identities(item)
  return [names, await checkboxes('policy', item.Policies), kind === 'token' ? await checkboxes('role', item.Roles) : nothing,
    field('Service identities', 'services', services.join(' '), 'e.g. web db:dc1,dc2'), field('Node identities', 'nodes', nodes.join(' '), 'e.g. n1 n2:dc2'),
    kind === 'token' && !idOf(item) ? html`${field('Expires after', 'ttl', '', 'e.g. 24h; empty for never')}
      <label class="check"><input type="checkbox" name="local"> Valid only in ${currentDC()}</label>` : nothing]
}

/** Opens the form for the latest version of an item, or for a new item if id is empty.
 * @param {Kind} kind @param {string} [id] */
export const edit = (kind, id = '') => openForm(kind, id).catch(error => toast(error.message))

/** @param {Kind} kind @param {string} id */
async function openForm(kind, id) {
  const path = pathOf(kind, id)
  /** @returns {Promise<Item>} */
  const loadLatest = async () => (id ? await read(path) ?? Promise.reject(new Error(`This ${kind} has been deleted.`)) : {})
  let item = await loadLatest()
  showForm({
    title: id ? `Edit ${nameOf(item)}` : `New ${kind}`, button: id ? 'Save' : 'Create', fields: await formFields(kind, item),
    copy: formData => saveCommands(kind, applyForm(kind, item, formData, currentDC())),
    async action(formData) {
      const loadedIndex = item.ModifyIndex // the ACL API has no check-and-set
      item = await loadLatest()
      if (item.ModifyIndex !== loadedIndex) throw new Error(`Someone else changed this ${kind}. Cancel to see their version, or save again to replace it.`)
      const {body, warnings} = await putWithWarnings(path, JSON.stringify(applyForm(kind, item, formData, currentDC())))
      location.hash = link('access', idOf(body), {kind})
      toast(`Saved ${nameOf(body)}`)
      if (warnings.length === 0) return close()
      show(() => html`<h2>Saved, with a warning</h2>${warnings.map(text => html`<p class="notice warn">${text}</p>`)}<footer><button @click=${close}>Close</button></footer>`, 'Warning')
    },
  })
}

/** @param {Kind} kind @param {Item} item @param {Item[]} users the tokens and roles that link to it */
export function confirmDelete(kind, item, users) {
  const path = pathOf(kind, idOf(item))
  const effect = kind === 'token' ? 'All requests that use this token will be rejected.'
    : users.length ? `Its rules will no longer apply to ${joinNames(users.map(nameOf))}.` : 'No token or role in this datacenter uses it.'
  confirm({
    title: `Delete ${kind} ${nameOf(item)}?`, button: 'Delete', text: html`<p>${effect} This cannot be undone.</p>`,
    copy: [curl(path, {method: 'DELETE'}), praetor(`acl ${kind} delete`, idFlag(kind, idOf(item)))],
    async action() {
      await remove(path)
      location.hash = link('access', '', {kind})
      toast(`Deleted ${nameOf(item)}`)
    },
  })
}
