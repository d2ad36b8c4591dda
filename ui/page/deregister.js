// Deregisters a service instance. The agent on the instance's node may register it again, so the
// confirmation dialog explains what that agent will do.

import {html} from './vendor/lit-html.js'
import {put, read} from './api.js'
import {curl, praetor, quote} from './copy.js'
import {confirm} from './dialog.js'
import {serfCheckID} from './health.js'
import {toast} from './components.js'
import {v1} from './url.js'

/** @typedef {import('./pages/services.js').Instance} Instance */

/** @param {Instance} instance */
export async function deregister({Node: {Node: node, Datacenter: dc}, Service: {ID: id, Service: name}, Checks}) {
  const self = await read(v1`agent/self`).catch(() => null)
  const serfStatus = Checks.find(check => check.CheckID === serfCheckID)?.Status
  const title = `Deregister ${name} on ${node}?`
  const button = 'Deregister'
  if (self?.Config.NodeName === node && self.Config.Datacenter === dc) {
    const path = v1`agent/service/deregister/${id}`
    return confirm({
      title, button, text: html`<p>The agent on ${node} will remove the instance from its own state and from the catalog. The instance will return if it is registered again or is defined in the agent's configuration.</p>`,
      copy: [curl(path, {method: 'PUT'}), praetor('services deregister', `-id=${id}`)],
      action: () => put(path).then(() => toast(`Deregistered ${name} on ${node}`)),
    })
  }
  const body = JSON.stringify({Node: node, ServiceID: id})
  confirm({
    title, button: serfStatus === 'passing' ? 'Deregister temporarily' : button,
    text: serfStatus === 'passing' ? html`<p>The agent on ${node} is running, so <b>it will register the instance again</b> within minutes if it still has the definition. To deregister it permanently, run this on ${node}:</p><pre>praetor services deregister ${quote(`-id=${id}`)}</pre>`
      : serfStatus ? html`<p>The agent on ${node} is down. If it restarts, it will register the instance again.</p>`
        : html`<p>${node} has no agent, so the instance will return only if it is registered again.</p>`,
    copy: [curl(v1`catalog/deregister`, {method: 'PUT', body})],
    action: () => put(v1`catalog/deregister`, body).then(() => toast(`Deregistered ${name} on ${node}`)),
  })
}
