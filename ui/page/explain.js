// Shows which token is in use and whether a token has a permission, using /v1/acl/explain.

import {html, nothing} from './vendor/lit-html.js'
import {anonymousID, nameOf} from './acl.js'
import {read} from './api.js'
import {app} from './app.js'
import {close, show} from './dialog.js'
import {withResponse, properties, icon, tagList} from './components.js'
import {tokenPath} from './clusterstate.js'
import {signIn} from './signin.js'
import {secret, useToken} from './token.js'
import {v1, withParams} from './url.js'

/** @typedef {{AccessorID: string, Description: string, Origin: string, Sources: string[] | null, Warnings: string[], DefaultPolicy: string,
 *   Question?: string, Allow?: boolean, Reason?: string, Hidden?: string[]}} Explanation */
/** @typedef {Record<string, string>} PermissionQuery resource, access and name */

const resources = ['key', 'service', 'node', 'session', 'event', 'query', 'agent', 'operator', 'keyring', 'acl']

/** @param {PermissionQuery} query */
export const explainPath = ({resource, access = 'read', name = ''}) => withParams(v1`acl/explain`, resource ? {resource, access, name} : {})

/** @param {PermissionQuery} query @param {(query: PermissionQuery) => void} onSubmit */
function permissionForm(query, onSubmit) {
  const dropdown = (/** @type {string} */ name, /** @type {string[]} */ words) =>
    html`<select name=${name} aria-label=${name}>${words.map(word => html`<option .selected=${word === (query[name] ?? words[0])}>${word}</option>`)}</select>`
  const submit = (/** @type {Event & {target: HTMLFormElement}} */ event) => {
    event.preventDefault()
    onSubmit(/** @type {PermissionQuery} */ (Object.fromEntries(new FormData(event.target))))
  }
  return html`<form class="fire" @submit=${submit}>${dropdown('access', ['read', 'write', 'list'])}${dropdown('resource', resources)}
    <input name="name" aria-label="Resource name" placeholder="Resource name" .value=${query.name ?? ''} autocomplete="off" spellcheck="false"><button class="main">Check</button></form>`
}

/** @param {Explanation} e */
const decision = e => html`<div role="status"><p class="notice ${e.Allow ? 'good' : 'bad'}">${icon(e.Allow ? 'passing' : 'critical')}
  <b>${e.Allow ? 'Yes' : 'No'}</b>, ${e.Question} is ${e.Allow ? 'allowed' : 'denied'}: ${e.Reason}.</p>
  ${e.Hidden?.map(rule => html`<p class="dim">This rule would allow it, but is overridden: <code>${rule}</code></p>`)}</div>`

/** @param {Explanation} e */
const identity = e => html`${properties([
  ['Description', e.Description], ['Accessor ID', e.AccessorID],
  ['Source', secret ? 'your sign-in' : e.AccessorID === anonymousID ? 'anonymous (not signed in)' : e.Origin], ['Default policy', e.DefaultPolicy],
  ['Rules from', e.Sources?.length ? tagList(e.Sources) : 'no policy'],
])}${e.Warnings.map(text => html`<p class="notice warn">${text}</p>`)}`

/** Renders the token in use, and the result of the permission check in the route. @param {PermissionQuery} query */
export const currentToken = query => html`<div class="columns">
  <section><h2>Current token</h2>${withResponse(tokenPath, 'Unknown', identity)}
    <p class="actions"><button @click=${signIn}>${secret ? 'Use another token…' : 'Sign in…'}</button>${secret ? html`<button @click=${() => useToken('')}>Sign out</button>` : nothing}</p></section>
  <section><h2>Check a permission</h2>${permissionForm(query, app.updateQuery)}${query.resource ? withResponse(explainPath(query), 'Unknown', decision) : nothing}</section></div>`

/** Opens a dialog that checks the permissions of another token, using its secret.
 * @param {import('./acl.js').Item} token */
export function checkToken(token) {
  /** @type {unknown} */
  let result = nothing
  const redraw = show(() => html`<h2>Check permissions of ${nameOf(token)}</h2>${permissionForm({}, check)}${result}<footer><button @click=${close}>Close</button></footer>`, 'Token permissions')
  /** @param {PermissionQuery} query */
  async function check(query) {
    result = await read(explainPath(query), token.SecretID).then(decision, error => html`<p class="notice bad" role="alert">${error.message}</p>`)
    redraw()
  }
}
