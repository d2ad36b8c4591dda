// The Nodes page: all nodes, failing ones first, and the selected node's services, checks, sessions
// and round-trip times.

import {html, svg, nothing} from '../vendor/lit-html.js'
import {app} from '../app.js'
import {put, read} from '../api.js'
import {link} from '../route.js'
import {checkList} from '../checks.js'
import {curl, operands, praetor} from '../copy.js'
import {confirm} from '../dialog.js'
import {roundTrip} from '../distance.js'
import {withFilter, pairs, search} from '../filter.js'
import {stateOf, worst, failingFirst, serfCheckID} from '../health.js'
import {failureNotice, healthHistory, healthHistoryPaths} from '../healthhistory.js'
import {heading} from '../heading.js'
import {emptyList, rows, memoize, filter, sideBySide} from '../list.js'
import {withResponse, copyable, empty, properties, icon, statusIcon, tagList, toast} from '../components.js'
import {diagnosis, isLeaderless, isRemoteDC, mayBeFiltered, serversPath} from '../clusterstate.js'
import {count, formatRTT, hostPort} from '../format.js'
import {v1} from '../url.js'

/** @typedef {import('../app.js').Route} Route */
/** @typedef {import('../health.js').Check} Check */
/** @typedef {{ID: string, Node: string, Address: string, Datacenter: string, Meta: Record<string, string>, InstanceCount: number, ChecksPassing: number, ChecksWarning: number, ChecksCritical: number}} Summary */
/** @typedef {{ID: string, Service: string, Tags: string[], Address: string, Port: number}} Service */
/** @typedef {{Node: string, Coord: import('../distance.js').Coordinate}} NodeCoordinate */

const listPath = (/** @type {Route} */ route) => withFilter(v1`internal/ui/nodes?stale`, route.query.q)
const coordinatesPath = v1`coordinate/nodes?stale`
const pathsFor = (/** @type {string} */ node) => ({
  services: v1`catalog/node-services/${node}?stale`,
  checks: v1`health/node/${node}?stale`,
  sessions: v1`session/node/${node}?stale`,
})

/** @type {import('../app.js').Page} */
export const nodes = {
  name: 'nodes', title: 'Nodes', shortcut: 'n', permissions: 'node:read on the node, and service:read on its services',
  paths: route => (route.id ? [listPath(route), coordinatesPath, ...Object.values(pathsFor(route.id)), ...healthHistoryPaths('node', route.id)] : [listPath(route)]),
  copy: route => (route.id ? [curl(v1`catalog/node-services/${route.id}`), praetor('catalog services', `-node=${route.id}`)] : [curl(withFilter(v1`catalog/nodes`, route.query.q)), praetor('catalog nodes', '-detailed')]),
  draw: route => sideBySide(html`
    ${heading(nodes, app.body(listPath(route))?.length)}${filter('Filter by name, address, metadata, or is:critical')}
    ${withResponse(listPath(route), 'No nodes', body => list(body, route))}`,
  route.id ? html`${withResponse(pathsFor(route.id).services, 'No such node', body => node(route.id, body))}${healthHistory('node', route.id)}` : nothing),
}

/** Returns the Raft status of the server with this node ID, or "". Servers are identified by ID because
 * several may share an address.
 * @param {string} id */
function role(id) {
  const status = /** @type {import('../summary.js').Server | undefined} */ (app.body(serversPath)?.Servers[id])?.Status ?? ''
  return status === 'leader' && isLeaderless() ? 'voter' : status // the response predates the outage
}

/** @param {Summary[]} body @param {Route} route */
function list(body, route) {
  const query = route.query.q ?? ''
  const paused = new Set(diagnosis()?.UnhealthyNodes.filter(n => n.Status === 'maintenance').map(n => n.Node))
  const state = (/** @type {Summary} */ n) => (paused.has(n.Node) ? 'maintenance' : stateOf(n))
  const found = memoize(body, JSON.stringify([query, ...paused]), () => failingFirst(search(body, query, n => [n.Node, n.Address, ...pairs(n.Meta)].join(' '), state), state, n => n.Node))
  if (found.length === 0) return emptyList(listPath(route), 'nodes', query)
  return rows({
    name: 'Nodes', items: found, selected: n => n.Node === route.id, href: n => link('nodes', n.Node, {q: route.query.q ?? ''}), className: state,
    row: n => html`${statusIcon(state(n))}<b>${n.Node}</b>${role(n.ID) ? html`<span class="tag role">${role(n.ID) === 'leader' ? icon('leader') : nothing}${role(n.ID) === 'leader' ? 'leader' : 'server'}</span>` : html`<span class="role"></span>`}
      <span class="mono dim">${n.Address}</span><span class="amount">${n.InstanceCount}<span class="unit"> ${n.InstanceCount === 1 ? 'service' : 'services'}</span></span>`,
  })
}

/** @param {string} name @param {{Node: any, Services: Service[]} | null} body */
function node(name, body) {
  if (!body?.Node) return html`<header><h2>${name}</h2></header>${empty('No such node', mayBeFiltered(pathsFor(name).services) ? 'It is not registered, or it is hidden from your token.' : 'This node is not registered.')}`
  const paths = pathsFor(name)
  /** @type {Check[]} */
  const nodeChecks = app.body(paths.checks) ?? []
  const isDown = nodeChecks.some(check => check.CheckID === serfCheckID && check.Status === 'critical')
  const alive = nodeChecks.some(check => check.CheckID === serfCheckID && check.Status === 'passing')
  const sessions = app.body(paths.sessions) ?? []
  return html`<header>${statusIcon(worst(nodeChecks.filter(c => !c.ServiceID || worst([c]) !== 'maintenance')))}<h2>${name}</h2>${copyable(body.Node.Address, 'address')}<span class="fill"></span>
      ${alive || (isDown && isRemoteDC()) ? nothing : html`<button @click=${() => confirmRemove(name, isDown)}>Remove…</button>`}</header>
    ${failureNotice('node', name)}<h3>Services</h3>
    <ul class="lines">${failingFirst(body.Services, s => worst(nodeChecks.filter(c => c.ServiceID === s.ID)), s => s.Service).map(s => html`<li>${statusIcon(worst(nodeChecks.filter(c => c.ServiceID === s.ID)))}
      <a href=${link('services', s.Service)}>${s.Service}</a>${copyable(hostPort(s.Address || body.Node.Address, s.Port), 'address')}${tagList(s.Tags)}</li>`)}
      ${body.Services.length ? nothing : html`<li class="dim">None</li>`}</ul>
    <h3>Checks</h3>${checkList(nodeChecks)}
    ${sessions.length ? html`<h3>Sessions</h3><p><a href=${link('sessions', '', {q: name})}>${count(sessions.length, 'session')}</a> on this node.</p>` : nothing}
    ${distances(name, app.body(coordinatesPath) ?? [])}
    ${properties([['ID', body.Node.ID], ['Datacenter', body.Node.Datacenter], ...Object.entries(body.Node.Meta)])}`
}

/** Renders the round-trip times to the other nodes as ticks on a scale.
 * @param {string} name @param {NodeCoordinate[]} coordinates */
function distances(name, coordinates) {
  const origin = coordinates.find(coordinate => coordinate.Node === name)
  const others = origin ? coordinates.filter(coordinate => coordinate !== origin).map(coordinate => ({name: coordinate.Node, trip: roundTrip(origin.Coord, coordinate.Coord)})).sort((a, b) => a.trip - b.trip) : []
  if (others.length === 0) return nothing
  const farthest = others[others.length - 1]
  const ticks = others.filter((_, i) => i % Math.ceil(others.length / 200) === 0)
  return html`<h3>Round-trip times</h3><figure class="trips"><svg viewBox="0 0 400 26" preserveAspectRatio="none" role="img" aria-label="From ${formatRTT(others[0].trip)} to ${formatRTT(farthest.trip)}">
      ${ticks.map(other => svg`<line x1=${2 + (396 * other.trip) / farthest.trip} x2=${2 + (396 * other.trip) / farthest.trip} y1="4" y2="22"><title>${other.name} ${formatRTT(other.trip)}</title></line>`)}</svg>
    <figcaption><span>nearest <b>${others[0].name}</b> ${formatRTT(others[0].trip)}</span><span>median ${formatRTT(others[others.length >> 1].trip)}</span><span>farthest <b>${farthest.name}</b> ${formatRTT(farthest.trip)}</span></figcaption></figure>`
}

/** Removes a node from the catalog after confirmation. It is offered only if no running agent would
 * register the node again.
 * @param {string} name @param {boolean} isDown */
function confirmRemove(name, isDown) {
  const body = JSON.stringify({Node: name})
  confirm({
    title: `Remove ${name}?`, button: 'Remove',
    text: html`<p>Its services and checks will be removed from the catalog. ${isDown ? 'If its agent restarts, it will register them again.' : 'It has no agent, but whatever registered it may do so again.'}</p>`,
    copy: [...(isDown ? [praetor('force-leave', ...operands(name))] : []), curl(v1`catalog/deregister`, {method: 'PUT', body})],
    async action() {
      // The agent takes a name that is not a member's, such as s1.dc2, for a server in another datacenter.
      const members = /** @type {{Name: string}[] | null} */ (isDown ? await read(v1`internal/ui/gossip`) : [])
      if (members?.some(member => member.Name === name) ?? true) await put(v1`agent/force-leave/${name}`).catch(() => {}) // gossip may already have removed it
      await put(v1`catalog/deregister`, body)
      location.hash = link('nodes')
      toast(`Removed ${name}`)
    },
  })
}
