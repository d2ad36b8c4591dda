// Helpers for tokens, policies and roles: API paths, conversion from form data, and parsing of
// permission errors.

import {curl, praetor} from './copy.js'
import {v1} from './url.js'

/** @typedef {'token' | 'policy' | 'role'} Kind */
/** @typedef {{ID: string, Name?: string}} Link */
/** A token, a policy or a role.
 * @typedef {Partial<{ID: string, AccessorID: string, SecretID: string, Name: string, Description: string, Rules: string, Datacenters: string[],
 *   Policies: Link[], Roles: Link[], ServiceIdentities: {ServiceName: string, Datacenters?: string[]}[], NodeIdentities: {NodeName: string, Datacenter: string}[],
 *   TemplatedPolicies: {TemplateName: string, TemplateVariables?: {Name: string}}[], Local: boolean, AuthMethod: string,
 *   ExpirationTTL: string, ExpirationTime: string, CreateTime: string, ModifyIndex: number}>} Item */

export const plural = {token: 'Tokens', policy: 'Policies', role: 'Roles'}

/** Returns the API path that lists all items of a kind. @param {Kind} kind */
export const listPath = kind => v1`acl/${plural[kind].toLowerCase()}?stale`

/** @param {Item} item */
export const idOf = item => item.AccessorID ?? item.ID ?? ''

/** @param {Item} item */
export const nameOf = item => item.Name || item.Description || idOf(item).slice(0, 8)

/** @param {Kind} kind @param {string} id "" for a new item */
export const pathOf = (kind, id) => (id ? v1`acl/${kind}/${id}` : v1`acl/${kind}`)

/** @param {Kind} kind @param {string} id */
export const idFlag = (kind, id) => `${kind === 'token' ? '-accessor-id' : '-id'}=${id}`

export const anonymousID = '00000000-0000-0000-0000-000000000002'

/** @param {Item} item */
export const isBuiltIn = item => idOf(item).startsWith(anonymousID.slice(0, -2))

/** @param {string} [error] */
export const isUnknownToken = (error = '') => error.includes('ACL not found')

/** Extracts the missing permission from an error message, as parameters for /v1/acl/explain. @param {string} [error] */
export function missingPermission(error = '') {
  const [, resource, access, name = ''] = error.match(/lacks permission '(\w+):(\w+)'(?: on "((?:[^"\\]|\\.)*)")?/) ?? []
  return resource ? {resource, access, name: name.replace(/\\(["\\])/g, '$1')} : undefined
}

/** Formats identities in command-line syntax: "web", "db:dc1,dc2", "n1:dc1". @param {Item} item */
export const identities = ({ServiceIdentities = [], NodeIdentities = []}) => ({
  services: ServiceIdentities.map(i => i.ServiceName + (i.Datacenters?.length ? ':' + i.Datacenters.join() : '')),
  nodes: NodeIdentities.map(i => `${i.NodeName}:${i.Datacenter}`),
})

/** Applies form data to an item. The API replaces the entire item, so fields that are not in the form
 * are sent back unchanged. The secret is omitted because it would appear in "Copy as".
 * @param {Kind} kind @param {Item} old @param {FormData} formData @param {string} datacenter the default for node identities @returns {Item} */
export function applyForm(kind, {SecretID, ...old}, formData, datacenter) {
  const text = (/** @type {string} */ name) => String(formData.get(name) ?? '')
  const pairs = (/** @type {string} */ name) => text(name).split(/,?\s+/).filter(Boolean).map(word => word.split(':'))
  const links = (/** @type {string} */ name) => formData.getAll(name).map(id => ({ID: String(id)}))
  const item = {...old, Description: text('description')}
  if (kind !== 'token') item.Name = text('name').trim()
  if (kind === 'policy') return {...item, Rules: text('rules').replaceAll('\r\n', '\n'), Datacenters: text('datacenters').split(/[\s,]+/).filter(Boolean)}
  item.Policies = links('policy')
  item.ServiceIdentities = pairs('services').map(([ServiceName, list]) => ({ServiceName, Datacenters: list?.split(',')}))
  item.NodeIdentities = pairs('nodes').map(([NodeName, Datacenter = datacenter]) => ({NodeName, Datacenter}))
  if (kind === 'token') item.Roles = links('role')
  if (formData.has('local')) item.Local = true
  if (text('ttl')) item.ExpirationTTL = text('ttl')
  return item
}

/** Returns the commands that save an item. Updates to a token, or to a role with templates, get only a
 * curl command, because the praetor command would keep links that the form removed, or drop the
 * templates.
 * @param {Kind} kind @param {Item} item */
export function saveCommands(kind, item) {
  const request = curl(pathOf(kind, idOf(item)), {method: 'PUT', body: JSON.stringify(item)})
  if (idOf(item) && (kind === 'token' || item.TemplatedPolicies)) return [request]
  const {services, nodes} = identities(item)
  const flags = {
    'id': item.ID, 'no-merge': Boolean(item.ID),
    'name': item.Name, 'description': item.Description, 'rules': item.Rules, 'valid-datacenter': item.Datacenters, 'policy-id': item.Policies?.map(idOf),
    'role-id': item.Roles?.map(idOf), 'service-identity': services, 'node-identity': nodes, 'expires-ttl': item.ExpirationTTL, 'local': item.Local,
  }
  return [request, praetor(`acl ${kind} ${item.ID ? 'update' : 'create'}`, ...Object.entries(flags).flatMap(([flag, values]) => [values].flat().filter(Boolean).map(value => `-${flag}=${value}`)))]
}
