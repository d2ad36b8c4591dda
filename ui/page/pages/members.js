// Members: everybody whom this agent knows by gossip, servers first.

import {html, nothing} from '../vendor/lit-html.js'
import {app} from '../app.js'
import {link} from '../address.js'
import {curl, praetor} from '../copy.js'
import {chosen} from '../datacenter.js'
import {filtered, search} from '../filter.js'
import {failingFirst} from '../health.js'
import {heading} from '../heading.js'
import {rows, filter, sideBySide} from '../list.js'
import {answered, empty, icon, sign} from '../parts.js'
import {away} from '../pulse.js'

/** @typedef {{Name: string, Addr: string, Port: number, Status: number, Tags: Record<string, string>, ProtocolMax: number}} Member */

const all = (/** @type {import('../app.js').Address} */ at) => filtered('/v1/agent/members', at.query.q)

/** The words for the numbers that stand for a member's state. */
const states = ['none', 'alive', 'leaving', 'left', 'failed']

/** @param {{Status: number}} member @returns {import('../health.js').State} */
const stateOf = ({Status}) => (Status === 4 ? 'critical' : Status === 1 ? 'passing' : 'warning')

/** @type {import('../app.js').Page} */
export const members = {
  name: 'members', title: 'Members', letter: 'm', needs: 'node:read on the member',
  asks: at => [all(at)],
  copy: at => [curl(filtered('agent/members', at.query.q)), praetor('members')],
  draw: at => sideBySide(html`
    ${heading(members, app.body(all(at))?.length)}${filter('Filter by name, address, tag, or is:failing')}
    ${away() ? html`<p class="notice">An agent knows the members of its own datacenter: these are not those of ${chosen}.</p>` : nothing}
    ${answered(all(at), 'Nobody', body => {
      const found = search(failingFirst(/** @type {Member[]} */ (body), stateOf, m => (m.Tags.role === 'consul' ? '0' : '1') + m.Name), at.query.q ?? '',
        m => [m.Name, m.Addr, states[m.Status], ...Object.entries(m.Tags).map(tag => tag.join('='))].join(' '), stateOf)
      return found.length ? rows({
        name: 'Members', items: found, selected: () => false, href: m => link('nodes', m.Name), look: stateOf,
        row: m => html`${sign(stateOf(m))}<b>${m.Name}</b>${m.Tags.role === 'consul' ? html`<span class="tag role">${icon('cluster')}server</span>` : html`<span class="role"></span>`}<span class="mono dim">${m.Addr}:${m.Port}</span>
          <span class="dim build">${m.Tags.build?.split(':')[0]}</span><span class="amount">${states[m.Status] ?? m.Status}</span>`,
      }) : empty('No member matches')
    })}`, nothing),
}
