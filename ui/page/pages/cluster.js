// The Cluster page: the leader, each server's log progress, and a map of the nodes.

import {html, svg, nothing} from '../vendor/lit-html.js'
import {app} from '../app.js'
import {link} from '../route.js'
import {curl, praetor} from '../copy.js'
import {projectToPlane, placeLabels, rings, roundTrip} from '../distance.js'
import {heading} from '../heading.js'
import {withResponse, empty, icon, serverList, statusIcon} from '../components.js'
import {commitIndex, logTails} from '../quorum.js'
import {diagnosis, serversPath} from '../clusterstate.js'
import {milliseconds, formatRTT} from '../format.js'
import {v1} from '../url.js'

/** @typedef {import('../summary.js').Server} Server */
/** @typedef {{Name: string, State: string, Incarnation: number, Server: boolean}} Member */
/** @typedef {{Node: string, Coord: import('../distance.js').Coordinate}} NodeCoordinate */

const gossipPath = v1`internal/ui/gossip`
const coordinatesPath = v1`coordinate/nodes?stale`

/** The number of trailing log entries to draw. */
const logTailLength = 32

/** With more nodes than this, the map shows names only on hover. */
const maxLabeledNodes = 40

/** @type {import('../app.js').Page} */
export const cluster = {
  name: 'cluster', title: 'Cluster', shortcut: 'c', permissions: 'node:read on the node',
  paths: () => [gossipPath, coordinatesPath],
  copy: () => [curl(v1`agent/status`), praetor('status'), praetor('operator autopilot state'), praetor('operator raft list-peers')],
  draw: route => html`${heading(cluster)}
    <section class="raft"><h2>Consensus</h2>${consensus()}</section>
    <section class="gossip"><h2>Gossip</h2><div><div class="map">${withResponse(coordinatesPath, 'No coordinates yet', nodes => map(nodes, app.body(gossipPath) ?? [], route.query.from ?? ''))}</div>
      <div>${withResponse(gossipPath, 'No members', memberTable)}</div></div></section>`,
}

/** Renders the servers' logs. Only a leader knows them, so without one it renders the diagnosis instead. */
function consensus() {
  const quorum = diagnosis()?.Quorum, response = app.live.responses.get(serversPath)
  const outdated = response?.body !== undefined && response.status !== 200
  if (quorum && (!quorum.OK || outdated)) {
    return html`${quorum.OK ? nothing : html`<p class="notice bad"><b>${capitalize(quorum.Summary)}.</b> ${quorum.Advice ? capitalize(quorum.Advice) + '.' : nothing}</p>`}${serverList(quorum)}`
  }
  return outdated ? empty('The servers are not responding', response.error) : withResponse(serversPath, 'No servers', body => raft(Object.values(body.Servers)))
}

/** @param {string} text */
const capitalize = text => text.charAt(0).toUpperCase() + text.slice(1)

/** @param {Server[]} list */
function raft(list) {
  const sorted = [...list].sort((a, b) => a.Name.localeCompare(b.Name))
  const term = Math.max(...list.map(server => server.LastTerm))
  const last = Math.max(...list.map(server => server.LastIndex))
  return html`<p class="numbers"><span><b>${term}</b> term</span><span><b>${last.toLocaleString('en')}</b> last entry</span><span><b>${commitIndex(list).toLocaleString('en')}</b> committed</span></p>
    <div class="logs" role="table" aria-label="Servers and their logs">${logTails(sorted, logTailLength).map(({server, cells, behind}) => html`<div role="row" class=${server.Healthy ? '' : 'unhealthy'}>
      <span role="cell" class="server">${server.Status === 'leader' ? icon('leader', 'leader') : statusIcon(server.Healthy ? 'passing' : 'critical')}<a href=${link('nodes', server.Name)}>${server.Name || server.Address}</a>
        <span class="dim">${server.Status === 'leader' ? 'leader' : server.NodeType === 'voter' ? 'voter' : 'non-voter'}</span></span>
      <span role="cell" class="cells" aria-label=${server.LastIndex ? `log up to ${server.LastIndex}` : 'log unknown'}>${(server.LastIndex ? cells : []).map(cell => html`<i class=${cell.state} title="entry ${cell.index}: ${cell.state}"></i>`)}</span>
      <span role="cell" class="lag">${logPosition(server, behind)}<span class="dim">${lastContact(server)}</span></span></div>`)}</div>
    <p class="legend dim"><span><i class="committed"></i> committed (stored by a majority)</span> <span><i class="uncommitted"></i> uncommitted</span> <span><i class="absent"></i> missing</span></p>`
}

/** A leader reports index 0 for a server that has not responded since the election, whatever its log holds.
 * @param {Server} server @param {number} behind */
const logPosition = (server, behind) => (server.LastIndex === 0 ? html`<em>log unknown</em>`
  : html`${behind ? html`<em>${behind.toLocaleString('en')} behind</em>` : 'up to date'}<span class="dim">index ${server.LastIndex.toLocaleString('en')}, term ${server.LastTerm}</span>`)

/** @param {Server} server */
function lastContact(server) {
  if (server.Status === 'leader') return server.Version.replace(/^.*\+praetor\./, 'version ')
  const ms = milliseconds(server.LastContact)
  return ms < 1000 ? `contact ${Math.round(ms)} ms ago` : `no contact for ${Math.round(ms / 1000)} s`
}

/** Renders a map on which distance represents round-trip time. Selecting a node shows its round-trip
 * time to every other node.
 * @param {NodeCoordinate[]} nodes @param {Member[]} pool @param {string} from */
function map(nodes, pool, from) {
  if (nodes.length === 0) return empty('No coordinates yet', 'Nodes measure round-trip times as they gossip.')
  const points = projectToPlane(nodes.map(node => node.Coord.Vec))
  const extent = (/** @type {0 | 1} */ axis) => Math.max(1e-9, ...points.map(point => Math.abs(point[axis])))
  const scale = Math.min(270 / extent(0), 125 / extent(1))
  const position = (/** @type {number} */ i) => ({x: 300 + points[i][0] * scale, y: 155 + points[i][1] * scale})
  const selected = nodes.findIndex(node => node.Node === from)
  const center = selected < 0 ? {x: 300, y: 155} : position(selected)
  const labels = nodes.map((node, i) => (i === selected || selected < 0 ? node.Node : `${node.Node} ${formatRTT(roundTrip(nodes[selected].Coord, node.Coord))}`))
  const labelPositions = nodes.length <= maxLabeledNodes ? placeLabels(nodes.map((_, i) => position(i)), labels, innerWidth < 760 ? 18 : 11) : []
  const members = new Map(pool.map(member => [member.Name, member]))
  return html`<svg viewBox="0 0 600 310" role="group" aria-label="Map of ${nodes.length} nodes by round-trip time">
      ${(nodes.length > 1 ? rings(270 / scale) : []).map(ring => svg`<circle class="ring" cx=${center.x} cy=${center.y} r=${ring * scale}/><text class="ring" x=${center.x} y=${center.y - ring * scale - 3}>${formatRTT(ring)}</text>`)}
      ${nodes.map((node, i) => {
        const {x, y} = position(i)
        const {State = 'unknown', Server = false} = members.get(node.Node) ?? {}
        const name = labelPositions[i] ?? (i === selected ? {x, y: y - 12} : null)
        return svg`<a href=${link('cluster', '', {from: i === selected ? '' : node.Node})} class=${State} aria-label="${labels[i]}, ${State}">
          ${selected < 0 ? nothing : svg`<line x1=${center.x} y1=${center.y} x2=${x} y2=${y}/>`}
          ${Server ? svg`<rect x=${x - 7} y=${y - 7} width="14" height="14" rx="3"/>` : svg`<circle cx=${x} cy=${y} r="6"/>`}<title>${labels[i]}</title>
          ${name ? svg`<text x=${name.x} y=${name.y}>${labels[i]}</text>` : nothing}</a>`
      })}</svg>
    <p class="legend dim">${from ? `Round-trip times from ${from}.` : 'Distance on the map represents round-trip time. Select a node to see its times.'}</p>`
}

/** Renders this agent's view of the gossip pool. Members that are not alive come first, followed by
 * those that have refuted the most suspicions.
 * @param {Member[]} pool */
function memberTable(pool) {
  const order = ['suspect', 'dead', 'left', 'alive']
  const sorted = [...pool].sort((a, b) => order.indexOf(a.State) - order.indexOf(b.State) || b.Incarnation - a.Incarnation || a.Name.localeCompare(b.Name))
  const countIn = (/** @type {string} */ state) => pool.filter(member => member.State === state).length
  return html`<p class="numbers"><span><b>${countIn('alive')}</b> alive</span><span><b>${countIn('suspect')}</b> suspected</span><span><b>${countIn('dead')}</b> dead</span></p>
    <table><thead><tr><th>Member</th><th>State</th><th title="Increases each time a member refutes a suspicion">Incarnation</th></tr></thead>
      <tbody>${sorted.slice(0, 8).map(member => html`<tr class=${member.State}><td><a href=${link('nodes', member.Name)}>${member.Name}</a></td><td>${member.State}</td><td>${member.Incarnation}</td></tr>`)}</tbody></table>
    ${pool.length > 8 ? html`<p class="dim"><a href=${link('members')}>and ${pool.length - 8} more</a></p>` : nothing}`
}
