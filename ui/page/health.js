// Health check states and their ordering.

/** @typedef {'passing' | 'maintenance' | 'warning' | 'critical'} State */
/** @typedef {{Node: string, CheckID: string, Name: string, Status: State, Output: string, Notes?: string, Type?: string,
 *   ServiceID: string, ServiceName: string}} Check */

/** The ID of the check that reflects a node's liveness according to gossip. */
export const serfCheckID = 'serfHealth'

/** @type {Record<string, number>} */
const severities = {passing: 0, maintenance: 1, warning: 2, critical: 3}

/** Reports whether a check exists only to put its node or instance into maintenance.
 * @param {{Status: string, CheckID?: string}} check */
const isMaintenance = ({CheckID = ''}) => CheckID === '_node_maintenance' || CheckID.startsWith('_service_maintenance:')

/** Returns the state of a node's or an instance's checks: the worst one, or passing if there are none.
 * Maintenance explains any failure, so it takes precedence.
 * @param {{Status: string, CheckID?: string}[]} checks @returns {State} */
export function worst(checks) {
  if (checks.some(isMaintenance)) return 'maintenance'
  return checks.reduce((/** @type {State} */ state, check) => (severity(check.Status) > severity(state) ? /** @type {State} */ (check.Status) : state), 'passing')
}

/** @param {string} status */
export const severity = status => severities[status] ?? severities.critical

/** Returns the state of a summary that has only check counts.
 * @param {{ChecksWarning: number, ChecksCritical: number}} counts @returns {State} */
export function stateOf({ChecksWarning, ChecksCritical}) {
  return ChecksCritical ? 'critical' : ChecksWarning ? 'warning' : 'passing'
}

/** Returns the one check to display: maintenance or else the worst, preferring service checks to node checks.
 * @template {Check} T @param {T[]} checks @returns {T | undefined} */
export function mostRelevant(checks) {
  return checks.find(isMaintenance) ?? [...checks].sort((a, b) => severity(b.Status) - severity(a.Status) || Number(!!b.ServiceID) - Number(!!a.ServiceID))[0]
}

/** Sorts a list by severity, worst first, then by position in order, and then by name.
 * @template T @param {T[]} list @param {(item: T) => State} state @param {(item: T) => string} name
 * @param {string[]} [order] names, as the agent's diagnosis ranks them @returns {T[]} */
export function failingFirst(list, state, name, order = []) {
  const positions = new Map(order.map((key, i) => [key, i]))
  const compare = new Intl.Collator('en', {numeric: true}).compare
  return list
    .map(item => ({item, rank: -severity(state(item)), name: name(item), position: positions.get(name(item)) ?? order.length}))
    .sort((a, b) => a.rank - b.rank || a.position - b.position || compare(a.name, b.name))
    .map(entry => entry.item)
}
