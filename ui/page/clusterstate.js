// Cluster-wide state that every page needs: the diagnosis, the servers and usage counts. These
// paths share the live connection with those of the current page.

import {app} from './app.js'
import {anonymousID} from './acl.js'
import {selectedDC, isUnreachable} from './datacenter.js'
import {summarize, withoutDiagnosis} from './summary.js'
import {v1} from './url.js'

/** @typedef {import('./summary.js').Status} Status */

export const statusPath = v1`agent/status`
export const serversPath = v1`operator/autopilot/state`
export const usagePath = v1`operator/usage?stale`
export const datacentersPath = v1`catalog/datacenters`
export const tokenPath = v1`acl/explain`

export const aclsDisabled = () => app.live.responses.get(tokenPath)?.status === 401

/** Reports whether ACLs may have hidden part of a response. The agent does not disclose this to
 * anonymous users.
 * @param {string} path */
export const mayBeFiltered = path => Boolean(app.live.responses.get(path)?.filtered) || (app.body(tokenPath)?.AccessorID === anonymousID && app.body(tokenPath).DefaultPolicy === 'deny')

/** currentDC returns the displayed datacenter, or "" until it is known. isRemoteDC reports whether the
 * agent is in a different one. An agent lists its own datacenter first, because it is the nearest. */
export const currentDC = () => selectedDC || (app.body(datacentersPath)?.[0] ?? '')
export const isRemoteDC = () => selectedDC !== '' && selectedDC !== app.body(datacentersPath)?.[0]

export const sharedPaths = () => [serversPath, statusPath, usagePath, datacentersPath, tokenPath]

/** The shared paths that describe a datacenter. */
export const overviewPaths = {status: statusPath, servers: serversPath, usage: usagePath}

/** Returns the agent's diagnosis. After an error there is none, because an old one would mislead.
 * @returns {Status | undefined} */
export const diagnosis = (path = statusPath) => (app.live.responses.get(path)?.status === 200 ? app.body(path) : undefined)

/** Reports whether the cluster has no leader. */
export function isLeaderless(paths = overviewPaths) {
  const status = diagnosis(paths.status), response = app.live.responses.get(paths.servers)
  return status ? !status.Quorum.OK : !!response && !isUnreachable(response) && (response.status >= 500 || !response.leader)
}

/** Returns the status summary, or null until the diagnosis has arrived. */
export function clusterSummary(paths = overviewPaths) {
  const status = diagnosis(paths.status)
  if (status) return summarize(status, serviceCount(app.body(paths.usage)))
  return app.hasResponse(paths.status) ? withoutDiagnosis(isLeaderless(paths)) : null
}

/** Returns the number of services in a usage response.
 * @param {{Usage: Record<string, {Services: number}>} | undefined} body */
const serviceCount = body => Object.values(body?.Usage ?? {}).reduce((sum, dc) => sum + dc.Services, 0)
