// The Datacenters page: the status of each datacenter that this agent can reach.

import {html, nothing} from '../vendor/lit-html.js'
import {app} from '../app.js'
import {isUnknownToken} from '../acl.js'
import {link} from '../route.js'
import {curl, praetor} from '../copy.js'
import {datacenterURL, inDatacenter, isUnreachable} from '../datacenter.js'
import {heading} from '../heading.js'
import {withResponse, icon, loading, serverList} from '../components.js'
import * as clusterState from '../clusterstate.js'
import {count} from '../format.js'
import {v1} from '../url.js'

/** The maximum number of datacenters to watch. An agent accepts 32 paths per connection. */
const maxWatched = 8

/** Returns the API paths to watch for a datacenter.
 * @param {string} dc */
const pathsFor = dc => ({servers: inDatacenter(clusterState.serversPath, dc), status: inDatacenter(clusterState.statusPath, dc), usage: inDatacenter(clusterState.usagePath, dc)})

/** @returns {string[]} */
const names = () => [...(app.body(clusterState.datacentersPath) ?? [])].sort()

/** @type {import('../app.js').Page} */
export const datacenters = {
  name: 'datacenters', title: 'Datacenters', shortcut: 'd',
  paths: () => names().slice(0, maxWatched).flatMap(dc => Object.values(pathsFor(dc))),
  copy: () => [curl(v1`catalog/datacenters`), praetor('catalog datacenters'), praetor('members', '-wan')],
  draw: () => html`${heading(datacenters, app.body(clusterState.datacentersPath)?.length)}${withResponse(clusterState.datacentersPath, 'None', () => html`<div class="cards">${names().map(card)}</div>`)}`,
}

/** Returns the URL of a page in dc. It avoids a reload if dc is the current datacenter.
 * @param {string} dc @param {string} hash */
const pageURL = (dc, hash) => (dc === clusterState.currentDC() ? hash : datacenterURL(dc, hash))

/** @param {string} dc @param {number} i */
function card(dc, i) {
  return html`<section class="card"><h2>${icon('datacenters')}<a href=${pageURL(dc, link('services'))}>${dc}</a>${dc === clusterState.currentDC() ? html` <span class="tag role">current</span>` : nothing}</h2>
    ${i < maxWatched ? state(dc) : html`<p class="dim">Open this datacenter to see its status.</p>`}</section>`
}

/** @param {string} dc */
function state(dc) {
  const paths = pathsFor(dc)
  const response = app.live.responses.get(paths.servers)
  if (!response) return loading
  if (isUnreachable(response)) return html`<p class="notice bad"><b>Unreachable from this agent.</b> ${response.error}</p>`
  if (isUnknownToken(response.error)) return html`<p class="notice bad">This datacenter does not recognize your token.</p>`
  const counts = app.body(paths.usage)?.Usage?.[dc]
  const summary = clusterState.clusterSummary(paths), quorum = clusterState.diagnosis(paths.status)?.Quorum
  return html`${summary ? html`<p class="notice ${summary.level}">${summary.parts.map(part => (part.href ? html`<a href=${pageURL(dc, part.href)}>${part.text}</a>` : part.text))}</p>` : nothing}
    ${counts ? html`<p class="dim">${count(counts.Nodes, 'node')}, ${count(counts.Services, 'service')}, ${count(counts.ServiceInstances, 'instance')}.</p>` : nothing}
    ${quorum ? serverList(quorum) : nothing}`
}
