// Health check states and their ordering.

/** @typedef {'passing' | 'warning' | 'critical'} State */
/** @typedef {{Node: string, CheckID: string, Name: string, Status: State, Output: string, Notes?: string, Type?: string,
 *   ServiceID: string, ServiceName: string}} Check */

/** The ID of the check that reflects a node's liveness according to gossip. */
export const serfCheckID = 'serfHealth'

/** @type {Record<string, number>} */
const severities = {passing: 0, warning: 1, critical: 2}

/** Returns the worst state of the checks, or passing if there are none.
 * @param {{Status: string}[]} checks @returns {State} */
export function worst(checks) {
  return checks.reduce((/** @type {State} */ state, check) => (severity(check.Status) > severity(state) ? /** @type {State} */ (check.Status) : state), 'passing')
}

/** @param {string} status */
export const severity = status => severities[status] ?? 2

/** Returns the state of a summary that has only check counts.
 * @param {{ChecksWarning: number, ChecksCritical: number}} counts @returns {State} */
export function stateOf({ChecksWarning, ChecksCritical}) {
  return ChecksCritical ? 'critical' : ChecksWarning ? 'warning' : 'passing'
}

/** Returns the one check to display: the worst, preferring service checks to node checks.
 * @template {Check} T @param {T[]} checks @returns {T | undefined} */
export function mostRelevant(checks) {
  return [...checks].sort((a, b) => severity(b.Status) - severity(a.Status) || Number(!!b.ServiceID) - Number(!!a.ServiceID))[0]
}

/** Sorts a list by severity, worst first, and then by name.
 * @template T @param {T[]} list @param {(item: T) => State} state @param {(item: T) => string} name @returns {T[]} */
export function failingFirst(list, state, name) {
  const compare = new Intl.Collator('en', {numeric: true}).compare
  return list
    .map(item => ({item, rank: -severity(state(item)), name: name(item)}))
    .sort((a, b) => a.rank - b.rank || compare(a.name, b.name))
    .map(entry => entry.item)
}
