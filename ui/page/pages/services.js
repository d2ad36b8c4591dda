// The Services page: all services, failing ones first, and the instances of the selected service.

import {html, nothing} from '../vendor/lit-html.js'
import {app} from '../app.js'
import {link} from '../route.js'
import {withFilter, pairs, search} from '../filter.js'
import {stateOf, worst, mostRelevant, failingFirst} from '../health.js'
import {emptyList, rows, memoize, filter, sideBySide} from '../list.js'
import {withResponse, copyable, properties, icon, statusIcon, tagList} from '../components.js'
import {heading} from '../heading.js'
import {curl, praetor} from '../copy.js'
import {checkList} from '../checks.js'
import {failingSince, failureNotice, healthHistory, healthHistoryPaths} from '../healthhistory.js'
import {diagnosis} from '../clusterstate.js'
import {deregister} from '../deregister.js'
import {count, hostPort} from '../format.js'
import {v1} from '../url.js'

/** @typedef {import('../health.js').Check} Check */
/** @typedef {import('../app.js').Route} Route */
/** @typedef {{Name: string, Tags: string[], Nodes: string[], MetaPairs?: string[], Kind: string, InstanceCount: number, ChecksPassing: number, ChecksWarning: number,
 *   ChecksCritical: number, InstancesWarning: number, InstancesCritical: number}} Summary */
/** @typedef {{Node: {Node: string, Address: string, Datacenter: string, Meta: Record<string, string>}, Checks: Check[],
 *   Service: {ID: string, Service: string, Tags: string[], Address: string, Port: number, Meta: Record<string, string>, Weights: {Passing: number, Warning: number}}}} Instance */

const listPath = (/** @type {Route} */ route) => withFilter(v1`internal/ui/services?stale`, route.query.q)
const instancesPath = (/** @type {Route} */ route) => withFilter(v1`health/service/${route.id}?stale`, route.query.i)

/** The number of instances to show until the user clicks "Show all". */
const maxInstances = 200

/** @type {import('../app.js').Page} */
export const services = {
  name: 'services', title: 'Services', shortcut: 's', permissions: 'service:read on the service and node:read on its node',
  paths: route => (route.id ? [listPath(route), instancesPath(route), ...healthHistoryPaths('service', route.id)] : [listPath(route)]),
  copy: route => (route.id ? [curl(withFilter(v1`health/service/${route.id}`, route.query.i)), praetor('watch', '-type=service', `-service=${route.id}`)]
    : [curl(withFilter(v1`internal/ui/services`, route.query.q)), praetor('catalog services', '-tags')]),
  draw: route => sideBySide(html`
    ${heading(services, app.body(listPath(route))?.length)}${filter('Filter by name, tag, meta, or is:critical')}
    ${withResponse(listPath(route), 'No services', body => list(body, route))}`,
  route.id ? html`${withResponse(instancesPath(route), 'No such service', body => service(route.id, body, route))}${healthHistory('service', route.id)}` : nothing),
}

/** @param {Summary[]} body @param {Route} route */
function list(body, route) {
  const query = route.query.q ?? ''
  const diagnosed = diagnosis()?.Services ?? []
  const byName = new Map(diagnosed.map(s => [s.Name, s]))
  // The overview counts instances in maintenance as critical. The diagnosis tells them apart, unless a filter expression selected only some.
  const paused = (/** @type {Summary} */ s) => (byName.get(s.Name)?.Total === s.InstanceCount ? Math.min(byName.get(s.Name)?.Maintenance ?? 0, s.InstancesCritical) : 0)
  const state = (/** @type {Summary} */ s) => (!paused(s) || paused(s) < s.InstancesCritical ? stateOf(s) : s.InstancesWarning ? 'warning' : 'maintenance')
  const found = memoize(body, JSON.stringify([query, diagnosed]), () => failingFirst(
    search(body, query, s => [s.Name, ...s.Tags, ...s.Nodes, ...s.MetaPairs ?? []].join(' '), state), state, s => s.Name, [...byName.keys()]))
  if (found.length === 0) return emptyList(listPath(route), 'services', query, 'To add one, run "praetor services register" on the machine that hosts it.')
  return rows({
    name: 'Services', items: found, selected: s => s.Name === route.id, href: s => link('services', s.Name, {q: route.query.q ?? ''}), className: state,
    row: s => html`${statusIcon(state(s))}<b>${s.Name}</b>${tagList(s.Tags.slice(0, 8))}${bar(s, paused(s))}`,
  })
}

/** Renders the instance count, and a bar with the share of each state.
 * @param {Summary} s @param {number} paused the number of instances in maintenance */
function bar({InstanceCount: n, InstancesCritical, InstancesWarning: warned}, paused) {
  const failed = InstancesCritical - paused
  const share = (/** @type {number} */ part) => `width:${(100 * part) / n}%`
  return html`<span class="amount" title="${count(n, 'instance')}: ${failed} critical, ${warned} warning, ${paused} in maintenance">${failed ? html`<em>${failed} of ${n} failing</em>` : n}
    <span class="bar" aria-hidden="true"><i class="critical" .style=${share(failed)}></i><i class="warning" .style=${share(warned)}></i><i class="maintenance" .style=${share(paused)}></i></span></span>`
}

/** @param {string} name @param {Instance[]} body @param {Route} route */
function service(name, body, route) {
  const state = (/** @type {Instance} */ i) => worst(i.Checks)
  const sorted = failingFirst(body, state, i => i.Node.Node + i.Service.ID)
  const found = search(sorted, route.query.i ?? '', i => [i.Node.Node, i.Service.ID, address(i), ...i.Service.Tags, ...pairs(i.Service.Meta), ...pairs(i.Node.Meta)].join(' '), state)
  const shown = route.query.all ? found : found.slice(0, maxInstances)
  const failed = body.filter(i => state(i) === 'critical').length
  return html`
    <header>${body.length ? statusIcon(state(sorted[0])) : nothing}<h2>${name}</h2><p>${count(body.length, 'instance')}${failed ? html`, <strong>${failed} critical</strong>` : nothing}</p></header>
    ${failureNotice('service', name)}
    ${tagList([...new Set(body.flatMap(i => i.Service.Tags))].sort(), tag => link('services', name, {...route.query, i: tag}))}
    ${body.length > 5 || route.query.i ? filter('Filter instances by node, address, tag, metadata', 'i') : nothing}
    ${found.length ? nothing : emptyList(instancesPath(route), 'instances', route.query.i, 'No service with this name is registered.')}
    <div class="instances">${shown.map((i, position) => instance(i, position === 0 && state(i) === 'critical'))}</div>
    ${found.length > shown.length ? html`<button @click=${() => app.updateQuery({all: '1'})}>Show all ${found.length}</button>` : nothing}`
}

/** @param {Instance} i */
const address = ({Service, Node}) => hostPort(Service.Address || Node.Address, Service.Port)

/** Renders an instance as a row that expands to show its checks. The first critical instance starts
 * expanded.
 * @param {Instance} i @param {boolean} startsOpen */
function instance(i, startsOpen) {
  const check = mostRelevant(i.Checks)
  const state = worst(i.Checks)
  const id = i.Node.Node + '/' + i.Service.ID
  const open = (app.route.query.open ?? (startsOpen ? id : '')) === id
  const toggle = () => app.updateQuery({open: open ? '-' : id})
  /** @param {Event} event */
  const onRowClick = event => { if (!(/** @type {Element} */ (event.target).closest('a, button'))) toggle() }
  return html`<section class="instance ${state}"><div class="line" @click=${onRowClick}>
      <button class="quiet" aria-expanded=${open} aria-label="Checks of ${i.Service.ID} on ${i.Node.Node}: ${state}" @click=${toggle}>${icon(state)}</button>
      <a href=${link('nodes', i.Node.Node)}>${i.Node.Node}</a>${copyable(address(i), 'address')}${tagList(i.Service.Tags)}
      ${state === 'passing' ? html`<span class="output">${count(i.Checks.length, 'check')} passing</span>`
        : open || !check ? nothing : html`<span class="output"><b>${check.Name}</b> ${failingSince(check)} ${check.Output || check.Notes}</span>`}</div>
    ${open ? html`${checkList(i.Checks)}${properties([['Instance', i.Service.ID], ['Weight', `${i.Service.Weights.Passing}, ${i.Service.Weights.Warning} with warnings`], ...Object.entries(i.Service.Meta)])}
      ${i.Service.Service === 'consul' ? nothing : html`<p class="actions"><button class="danger" @click=${() => deregister(i)}>Deregister…</button></p>`}` : nothing}
  </section>`
}
