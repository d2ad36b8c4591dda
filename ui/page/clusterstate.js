// Cluster-wide state that every page needs: the servers, failing checks and usage counts. These
// paths share the live connection with those of the current page.

import {app} from './app.js'
import {anonymousID} from './acl.js'
import {encode} from './route.js'
import {selectedDC, isUnreachable} from './datacenter.js'
import {serfCheckID} from './health.js'
import {summarize} from './summary.js'

/** @typedef {import('./health.js').Check} Check */

export const serversPath = '/v1/operator/autopilot/state'
// Servers recognize this exact filter and skip the passing checks; see failingFilter in api/overview.go.
export const failingPath = '/v1/health/state/any?stale&filter=' + encodeURIComponent('Status != "passing"')
export const usagePath = '/v1/operator/usage?stale'
export const datacentersPath = '/v1/catalog/datacenters'
export const tokenPath = '/v1/acl/explain'

export const aclsDisabled = () => app.live.responses.get(tokenPath)?.status === 401

/** Reports whether ACLs may have hidden part of a response. The agent does not disclose this to
 * anonymous users.
 * @param {string} path */
export const mayBeFiltered = path => Boolean(app.live.responses.get(path)?.filtered) || (app.body(tokenPath)?.AccessorID === anonymousID && app.body(tokenPath).DefaultPolicy === 'deny')

/** currentDC returns the displayed datacenter, or "" until it is known. isRemoteDC reports whether the
 * agent is in a different one. An agent lists its own datacenter first, because it is the nearest. */
export const currentDC = () => selectedDC || (app.body(datacentersPath)?.[0] ?? '')
export const isRemoteDC = () => selectedDC !== '' && selectedDC !== app.body(datacentersPath)?.[0]

/** Returns the API path that lists a node's services, to show which are affected when it fails. */
const nodeServicesPath = (/** @type {string} */ node) => `/v1/catalog/node-services/${encode(node)}?stale`

/** Returns up to limit nodes that gossip reports as failed.
 * @param {number} [limit] */
export const failedNodes = (limit = Infinity) => /** @type {Check[]} */ (app.body(failingPath) ?? []).filter(check => check.CheckID === serfCheckID && check.Status === 'critical').map(check => check.Node).slice(0, limit)

/** @returns {string[]} */
export const sharedPaths = () => [serversPath, failingPath, usagePath, datacentersPath, tokenPath, ...failedNodes(2).map(nodeServicesPath)]

/** Returns the services of failed nodes, by node name. */
const affectedServices = () => new Map(failedNodes(2).map(node => [node, /** @type {{Service: string}[]} */ (app.body(nodeServicesPath(node))?.Services ?? []).map(s => s.Service)]))

/** Reports whether the cluster has no leader. */
export const isLeaderless = () => {
  const response = app.live.responses.get(serversPath)
  return !!response && !isUnreachable(response) && (response.status >= 500 || !response.leader)
}

export const clusterSummary = () => (!app.hasResponse(failingPath) && !isLeaderless() ? null : summarize({
  autopilot: app.body(serversPath), leaderless: isLeaderless(), failing: app.body(failingPath), affected: affectedServices(),
  services: serviceCount(app.body(usagePath)), serversHidden: app.live.responses.get(serversPath)?.status === 403, partial: mayBeFiltered(failingPath),
}))

/** Returns the number of services in a usage response.
 * @param {{Usage: Record<string, {Services: number}>} | undefined} body */
export const serviceCount = body => Object.values(body?.Usage ?? {}).reduce((sum, dc) => sum + dc.Services, 0)
