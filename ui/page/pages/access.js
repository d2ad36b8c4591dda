// The Access page: the current token and its permissions, and lists of tokens, policies and roles.

import {html, nothing} from '../vendor/lit-html.js'
import {isBuiltIn, idFlag, idOf, identities, listPath, nameOf, pathOf, plural} from '../acl.js'
import {edit, confirmDelete} from '../aclform.js'
import {link} from '../route.js'
import {app} from '../app.js'
import {curl, praetor} from '../copy.js'
import {explainPath, currentToken, checkToken} from '../explain.js'
import {search} from '../filter.js'
import {heading} from '../heading.js'
import {filter, memoize, rows, sideBySide} from '../list.js'
import {withResponse, copy, empty, properties, icon, tagList} from '../components.js'
import {aclsDisabled, tokenPath} from '../clusterstate.js'
import {v1} from '../url.js'

/** @typedef {import('../acl.js').Kind} Kind */
/** @typedef {import('../acl.js').Item} Item */
/** @typedef {import('../app.js').Route} Route */

/** @type {Kind[]} */
const kinds = ['token', 'policy', 'role']
const icons = {token: 'access', policy: 'key', role: 'members'}
const writeCheckPath = explainPath({resource: 'acl', access: 'write'})

/** Returns the kind of list that the route selects, if any. @param {Route} route */
const kindOf = route => kinds.find(kind => kind === route.query.kind)

/** Returns the API path of a single policy. The policy list omits the rules. @param {string} id */
const policyPath = id => v1`acl/policy/${id}?stale`

/** @type {import('../app.js').Page} */
export const access = {
  name: 'access', title: 'Access', shortcut: 'a',
  paths(route) {
    if (!kindOf(route)) return route.query.resource ? [explainPath(route.query)] : []
    return [writeCheckPath, ...kinds.map(listPath), ...(kindOf(route) === 'policy' && route.id ? [policyPath(route.id)] : [])]
  },
  copy(route) {
    const kind = kindOf(route)
    const {resource, access = 'read', name} = route.query
    if (!kind) return [curl(explainPath(route.query)), praetor('acl explain', ...(resource ? [`${resource}:${access}`, name].filter(Boolean) : []))]
    return route.id ? [curl(pathOf(kind, route.id)), praetor(`acl ${kind} read`, idFlag(kind, route.id))] : [curl(v1`acl/${plural[kind].toLowerCase()}`), praetor(`acl ${kind} list`)]
  },
  draw(route) {
    const kind = kindOf(route)
    if (aclsDisabled()) return html`${heading(access)}${empty('Access control is disabled', 'Anyone who can reach an agent has full access. To enable access control, set acl.enabled on all agents.')}`
    if (!kind) return html`${heading(access)}${tabs()}${currentToken(route.query)}`
    return sideBySide(html`${heading(access, undefined, writable() ? html`<button @click=${() => edit(kind)}>New ${kind}</button>` : nothing)}${tabs(kind)}
      ${filter('Filter by name, ID, policy or role')}${withResponse(listPath(kind), 'None', body => list(kind, body, route))}`,
    route.id && app.body(listPath(kind)) ? detail(kind, route.id) : nothing)
  },
}

const writable = () => app.body(writeCheckPath)?.Allow

/** @param {Kind} kind @returns {Item[]} */
const itemsOf = kind => app.body(listPath(kind)) ?? []

/** @param {Item} item */
const inUse = item => Boolean(item.AccessorID) && item.AccessorID === app.body(tokenPath)?.AccessorID

/** @param {Item} item */
const linksOf = ({Policies = [], Roles = []}) => [...Policies, ...Roles]

/** @param {Kind} [selected] */
const tabs = selected => html`<p class="tabs">${[undefined, ...kinds].map(kind => html`
  <a href=${link('access', '', {kind: kind ?? ''})} aria-current=${kind === selected ? 'true' : nothing}>${kind ? plural[kind] : 'Your token'}</a>`)}</p>`

/** @param {Kind} kind @param {Item[]} body @param {Route} route */
function list(kind, body, route) {
  const q = route.query.q ?? ''
  const grants = (/** @type {Item} */ item) => [...linksOf(item).map(nameOf), ...Object.values(identities(item)).flat()]
  const found = memoize(body, q, () => search(body, q, item => [item.Name, item.Description, idOf(item), ...grants(item)].join(' '), () => '')
    .toSorted((a, b) => nameOf(a).localeCompare(nameOf(b))))
  if (found.length === 0) return empty(body.length ? `No matching ${plural[kind].toLowerCase()}` : `No ${plural[kind].toLowerCase()} yet`)
  return rows({
    name: plural[kind], items: found, selected: item => idOf(item) === route.id, href: item => link('access', idOf(item), {kind, q}),
    row: item => html`${icon(icons[kind])}<b>${nameOf(item)}</b>${tagList(grants(item))}<span class="amount">${inUse(item) ? 'in use' : isBuiltIn(item) ? 'built in' : ''}</span>`,
  })
}

/** Renders links to the first 100 items. @param {string} title @param {Kind} kind @param {Item[]} [items] */
const related = (title, kind, items = []) => (items.length ? html`<h3>${title}</h3><ul class="lines">${items.slice(0, 100).map(item => html`
  <li>${icon(icons[kind])}<a href=${link('access', idOf(item), {kind})}>${nameOf(item)}</a></li>`)}
  ${items.length > 100 ? html`<li class="dim">and ${items.length - 100} more</li>` : nothing}</ul>` : nothing)

/** @param {Kind} kind @param {string} id */
function detail(kind, id) {
  const item = itemsOf(kind).find(item => idOf(item) === id)
  if (!item) return empty(`No such ${kind}`)
  const users = (/** @type {Kind} */ userKind) => (kind === 'token' ? [] : itemsOf(userKind).filter(user => linksOf(user).some(l => l.ID === id)))
  const time = (/** @type {string | undefined} */ text) => text && new Date(text).toLocaleString()
  const {services, nodes} = identities(item)
  const deletable = !isBuiltIn(item) && !inUse(item) && kinds.every(userKind => app.hasResponse(listPath(userKind))) // the confirmation lists the item's users
  return html`<header>${icon(icons[kind])}<h2>${nameOf(item)}</h2></header>${item.Name ? html`<p>${item.Description}</p>` : nothing}
    ${writable() ? html`<p class="actions"><button @click=${() => edit(kind, id)}>Edit…</button>
      ${kind === 'token' ? html`<button @click=${() => copy(item.SecretID ?? '')}>Copy secret</button><button @click=${() => checkToken(item)}>Check permissions…</button>` : nothing}
      ${deletable ? html`<button class="danger" @click=${() => confirmDelete(kind, item, [...users('role'), ...users('token')])}>Delete…</button>` : nothing}</p>` : nothing}
    ${writable() === false ? html`<p class="notice">Your token needs acl:write to make changes or view secrets.</p>` : nothing}
    ${kind === 'policy' ? html`<h3>Rules</h3>${withResponse(policyPath(id), 'No rules', policy => html`<pre class="hex" tabindex="0">${policy.Rules}</pre>`)}` : nothing}
    ${related('Policies', 'policy', item.Policies)}${related('Roles', 'role', item.Roles)}
    ${related('Roles that use it', 'role', users('role'))}${related('Tokens that use it', 'token', users('token'))}
    ${properties([
      [kind === 'token' ? 'Accessor ID' : 'ID', id], ['Service identities', services.join(' ')], ['Node identities', nodes.join(' ')],
      ['Templates', item.TemplatedPolicies?.map(t => [t.TemplateName, t.TemplateVariables?.Name].join(' ').trim()).join(', ')],
      ['Valid in', item.Local ? 'this datacenter' : item.Datacenters?.join(', ') || 'all datacenters'],
      ['Auth method', item.AuthMethod], ['Created', time(item.CreateTime)], ['Expires', time(item.ExpirationTime)],
    ])}`
}
