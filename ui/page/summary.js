// The status summary at the top of every page, with links to anything that needs attention.

import {serfCheckID} from './health.js'
import {count, joinNames} from './format.js'
import {link} from './route.js'

/** @typedef {import('./health.js').Check} Check */
/** @typedef {{ID: string, Name: string, Status: string, Healthy: boolean, NodeType: string, NodeStatus: string, Address: string,
 *   Version: string, LastContact: string, LastTerm: number, LastIndex: number, StableSince: string}} Server */
/** @typedef {{Healthy: boolean, FailureTolerance: number, Leader: string, Servers: Record<string, Server>}} Autopilot */
/** @typedef {{text: string, href?: string}} Part */
/** @typedef {{level: 'good' | 'warn' | 'bad', parts: Part[]}} Summary */
/** @typedef {object} SummaryInput
 * @property {Autopilot} [autopilot]
 * @property {boolean} leaderless
 * @property {Check[]} [failing] all non-passing checks
 * @property {Map<string, string[]>} [affected] the services of failed nodes
 * @property {boolean} [serversHidden] the token cannot read the servers
 * @property {boolean} [partial] ACLs may have hidden some checks
 * @property {number} [services] the number of services */

const levels = /** @type {const} */ (['good', 'warn', 'bad'])

/** @type {Summary} */
const hiddenServers = {level: 'good', parts: [{text: 'To see the servers you need '}, {text: 'operator:read', href: link('access', '', {resource: 'operator'})}, {text: '.'}]}

/** @param {SummaryInput} input @returns {Summary | null} null until data has arrived */
export function summarize({autopilot, leaderless, failing = [], affected = new Map(), services = 0, serversHidden, partial}) {
  if (leaderless) {
    return {level: 'bad', parts: [{text: 'There is no leader', href: link('cluster')},
      {text: ': writes will fail, and the data shown may be stale. The servers will elect a leader once a majority can reach each other.'}]}
  }
  if (!autopilot && !serversHidden) return null
  const sentences = [autopilot ? describeServers(autopilot) : hiddenServers, ...describeNodes(failing, affected), ...describeChecks(failing)]
  if (sentences.length === 1) sentences.push({level: 'good', parts: [{text: partial || serversHidden ? 'No failing checks are visible to your token.' : services > 1 ? `All ${count(services, 'service')} are healthy.` : 'No checks are failing.'}]})
  return {
    level: levels[Math.max(...sentences.map(s => levels.indexOf(s.level)))],
    parts: sentences.flatMap((s, i) => (i ? [{text: ' '}, ...s.parts] : s.parts)),
  }
}

/** Example: "3 servers, leader s2, can tolerate 1 failure."
 * @param {Autopilot} autopilot @returns {Summary} */
function describeServers({Servers, Leader, FailureTolerance: tolerated}) {
  const servers = Object.values(Servers)
  const leader = Servers[Leader]?.Name ?? 'unknown'
  const unhealthy = servers.filter(server => !server.Healthy).map(server => server.Name || server.Address)
  if (servers.length === 1) return {level: 'good', parts: [{text: 'One server', href: link('cluster')}, {text: `, ${leader}, is the leader.`}]}
  const head = {text: `${servers.length} servers`, href: link('cluster')}
  const tolerance = tolerated ? `can tolerate ${count(tolerated, unhealthy.length ? 'more failure' : 'failure')}` : `cannot tolerate ${unhealthy.length ? 'another' : 'a'} failure`
  if (unhealthy.length === 0) return {level: 'good', parts: [head, {text: `, leader ${leader}, ${tolerance}.`}]}
  return {level: tolerated ? 'warn' : 'bad', parts: [head,
    {text: `, leader ${leader}, but ${joinNames(unhealthy)} ${unhealthy.length === 1 ? 'is' : 'are'} unhealthy: ${tolerance}.`}]}
}

/** Example: "Node web7 is down, affecting instances of api and web."
 * @param {Check[]} failing @param {Map<string, string[]>} affected @returns {Summary[]} */
function describeNodes(failing, affected) {
  const down = failing.filter(check => check.CheckID === serfCheckID && check.Status === 'critical').map(check => check.Node)
  if (down.length === 0) return []
  const names = [...new Set(down.flatMap(node => affected.get(node) ?? []))].filter(name => name !== 'consul').sort()
  const subject = down.length === 1 ? {text: `Node ${down[0]}`, href: link('nodes', down[0])} : {text: count(down.length, 'node'), href: link('nodes', '', {q: 'is:critical'})}
  const impact = names.length && down.length <= affected.size ? `, affecting instances of ${joinNames(names)}` : ''
  return [{level: 'bad', parts: [subject, {text: ` ${down.length === 1 ? 'is' : 'are'} down${impact}.`}]}]
}

/** Example: "web is failing on web1." Checks on failed nodes are omitted.
 * @param {Check[]} failing @returns {Summary[]} */
function describeChecks(failing) {
  const down = new Set(failing.filter(check => check.CheckID === serfCheckID && check.Status === 'critical').map(check => check.Node))
  const onLiveNodes = failing.filter(check => !down.has(check.Node))
  const critical = onLiveNodes.filter(check => check.Status === 'critical')
  const reported = critical.length ? critical : onLiveNodes
  if (reported.length === 0) return []
  const names = [...new Set(reported.map(check => check.ServiceName || check.Node))]
  const verb = critical.length ? (names.length === 1 ? 'is failing' : 'are failing') : names.length === 1 ? 'has warnings' : 'have warnings'
  const [first] = reported
  const subject = names.length > 1 ? {text: joinNames(names), href: link('services', '', {q: 'is:failing'})}
    : first.ServiceName ? {text: first.ServiceName, href: link('services', first.ServiceName)} : {text: `Node ${first.Node}`, href: link('nodes', first.Node)}
  const nodes = [...new Set(reported.map(check => check.Node))]
  return [{level: critical.length ? 'bad' : 'warn', parts: [subject, {text: ` ${verb}${first.ServiceName ? ` on ${joinNames(nodes, 2)}` : ''}.`}]}]
}
