// The Members page: all members of this agent's gossip pool, servers first.

import {html, nothing} from '../vendor/lit-html.js'
import {app} from '../app.js'
import {link} from '../route.js'
import {curl, praetor} from '../copy.js'
import {selectedDC} from '../datacenter.js'
import {withFilter, pairs, search} from '../filter.js'
import {failingFirst} from '../health.js'
import {heading} from '../heading.js'
import {emptyList, rows, filter, sideBySide} from '../list.js'
import {withResponse, icon, statusIcon} from '../components.js'
import {isRemoteDC} from '../clusterstate.js'
import {hostPort} from '../format.js'
import {v1} from '../url.js'

/** @typedef {{Name: string, Addr: string, Port: number, Status: number, Tags: Record<string, string>, ProtocolMax: number}} Member */

const listPath = (/** @type {import('../app.js').Route} */ route) => withFilter(v1`agent/members`, route.query.q)

/** The names of member states, indexed by status code. */
const states = ['none', 'alive', 'leaving', 'left', 'failed']

/** @param {{Status: number}} member @returns {import('../health.js').State} */
const stateOf = ({Status}) => (Status === 4 ? 'critical' : Status === 1 ? 'passing' : 'warning')

/** @type {import('../app.js').Page} */
export const members = {
  name: 'members', title: 'Members', shortcut: 'm', permissions: 'node:read on the member',
  paths: route => [listPath(route)],
  copy: route => [curl(withFilter(v1`agent/members`, route.query.q)), praetor('members')],
  draw: route => sideBySide(html`
    ${heading(members, app.body(listPath(route))?.length)}${filter('Filter by name, address, tag, or is:failing')}
    ${isRemoteDC() ? html`<p class="notice">This list shows the members of the agent's own datacenter, not of ${selectedDC}.</p>` : nothing}
    ${withResponse(listPath(route), 'No members', body => {
      const found = search(failingFirst(/** @type {Member[]} */ (body), stateOf, m => (m.Tags.role === 'consul' ? '0' : '1') + m.Name), route.query.q ?? '',
        m => [m.Name, m.Addr, states[m.Status], ...pairs(m.Tags)].join(' '), stateOf)
      return found.length ? rows({
        name: 'Members', items: found, selected: () => false, href: m => link('nodes', m.Name), className: stateOf,
        row: m => html`${statusIcon(stateOf(m))}<b>${m.Name}</b>${m.Tags.role === 'consul' ? html`<span class="tag role">${icon('cluster')}server</span>` : html`<span class="role"></span>`}<span class="mono dim">${hostPort(m.Addr, m.Port)}</span>
          <span class="dim build">${m.Tags.build?.split(':')[0]}</span><span class="amount">${states[m.Status] ?? m.Status}</span>`,
      }) : emptyList(listPath(route), 'members', route.query.q)
    })}`, nothing),
}
