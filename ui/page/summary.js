// The status summary at the top of every page, with links to anything that needs attention. It puts
// the agent's diagnosis (GET /v1/agent/status, which "praetor status" also prints) into words.

import {count, duration, joinNames} from './format.js'
import {link} from './route.js'

/** @typedef {{ID: string, Name: string, Status: string, Healthy: boolean, NodeType: string, NodeStatus: string, Address: string,
 *   Version: string, LastContact: string, LastTerm: number, LastIndex: number, StableSince: string}} Server as autopilot reports it */
/** @typedef {{Name: string, State: string, Voter: boolean}} QuorumServer */
/** @typedef {{OK: boolean, Leader: string, Voters: number, Reachable: number, Needed: number, Summary: string, Advice?: string, Servers: QuorumServer[]}} Quorum */
/** @typedef {{Node: string, Status: string}} Failure */
/** @typedef {{Name: string, Status: string, Warning: number, Critical: number, Maintenance: number, Total: number, Node: string, Since?: string}} ServiceStatus */
/** @typedef {{Level: 'ok' | 'warning' | 'critical', Time: string, Quorum: Quorum, FailedNodes: Failure[], UnhealthyNodes: Failure[],
 *   Services: ServiceStatus[], NoCatalog: boolean, Filtered: boolean}} Status the services are sorted worst first */
/** @typedef {{text: string, href?: string}} Part */
/** @typedef {{level: 'good' | 'warn' | 'bad' | '', parts: Part[]}} Summary */

const levels = /** @type {const} */ ({ok: 'good', warning: 'warn', critical: 'bad'})

/** @param {Status} status @param {number} services the number of services, or 0 if it is unknown @returns {Summary} */
export function summarize(status, services) {
  const {Quorum: quorum} = status
  if (!quorum.OK) {
    return {level: 'bad', parts: [{text: 'There is no leader', href: link('cluster')}, {text: `: ${quorum.Summary.replace(/^no leader, but /, '')}. Writes will fail, and the data shown may be stale.`}]}
  }
  const problems = [...describeServices(status), ...describeNodes(status)]
  const health = status.NoCatalog ? 'The health of services is unknown.' : status.Filtered ? 'No failing checks are visible to your token.'
    : services > 1 ? `All ${count(services, 'service')} are healthy.` : 'No checks are failing.'
  const sentences = [describeQuorum(quorum), ...(problems.length ? problems : [[{text: health}]])]
  return {level: status.Level === 'ok' && status.Filtered ? '' : levels[status.Level], parts: sentences.flatMap((parts, i) => (i ? [{text: ' '}, ...parts] : parts))}
}

/** The summary for a datacenter that returns no diagnosis, such as one that runs an older release.
 * @param {boolean} leaderless @returns {Summary} */
export const withoutDiagnosis = leaderless => (leaderless ? {level: 'bad', parts: [{text: 'There is no leader', href: link('cluster')}, {text: '. Writes will fail, and the data shown may be stale.'}]}
  : {level: '', parts: [{text: 'The servers returned no status summary; they may run an older release. See '}, {text: 'failing services', href: link('services', '', {q: 'is:failing'})}, {text: '.'}]})

/** Example: "3 servers, leader s2, can tolerate 1 failure."
 * @param {Quorum} quorum @returns {Part[]} */
function describeQuorum({Leader, Voters, Reachable, Needed, Summary}) {
  const href = link('cluster'), spare = Reachable - Needed
  if (Reachable < Voters) return [{text: Summary, href}, {text: `. The leader is ${Leader}.`}]
  if (Voters === 1) return [{text: 'One server', href}, {text: `, ${Leader}, is the leader.`}]
  return [{text: `${Voters} servers`, href}, {text: `, leader ${Leader}, ${spare ? `can tolerate ${count(spare, 'failure')}` : 'cannot tolerate a failure'}.`}]
}

/** Returns a sentence about a group of services or nodes, or none if the group is empty.
 * @param {'services' | 'nodes'} page @param {string[]} names @param {string} singular @param {string} plural @param {string} [details] shown if there is one name @returns {Part[][]} */
function sentence(page, names, singular, plural, details = '') {
  if (names.length === 0) return []
  const one = names.length === 1
  const noun = page === 'nodes' ? (one ? 'Node ' : 'Nodes ') : ''
  return [[{text: noun + joinNames(names), href: one ? link(page, names[0]) : link(page, '', {q: 'is:failing'})}, {text: ` ${one ? singular + details : plural}.`}]]
}

/** Example: "search has no working instance (12 min). web is failing on web1."
 * @param {Status} status */
function describeServices({Services, Time}) {
  const group = (/** @type {(s: ServiceStatus) => boolean} */ matches, /** @type {string} */ singular, /** @type {string} */ plural) => {
    const list = Services.filter(matches), [first] = list
    const n = first && (first.Critical || first.Warning || first.Maintenance)
    const where = !first || first.Status === 'critical' ? '' : ` on ${n === 1 ? first.Node : `${n} of ${first.Total} instances`}`
    const age = first?.Since ? ` (${duration(Date.parse(Time) - Date.parse(first.Since))})` : ''
    return sentence('services', list.map(s => s.Name), singular, plural, where + age)
  }
  return [
    ...group(s => s.Status === 'critical', 'has no working instance', 'have no working instance'),
    ...group(s => s.Status === 'warning' && s.Critical > 0, 'is failing', 'have failing instances'),
    ...group(s => s.Status === 'warning' && s.Critical === 0, 'has warnings', 'have warnings'),
    ...group(s => s.Status === 'maintenance', 'is in maintenance', 'have instances in maintenance'),
  ]
}

/** Example: "Node web7 is down."
 * @param {Status} status */
function describeNodes({FailedNodes, UnhealthyNodes}) {
  const names = (/** @type {Failure[]} */ list) => list.map(failure => failure.Node)
  return [
    ...sentence('nodes', names(FailedNodes), 'is down', 'are down'),
    ...sentence('nodes', names(UnhealthyNodes.filter(n => n.Status !== 'maintenance')), 'has a failing check', 'have failing checks'),
    ...sentence('nodes', names(UnhealthyNodes.filter(n => n.Status === 'maintenance')), 'is in maintenance', 'are in maintenance'),
  ]
}
