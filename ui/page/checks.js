// Renders a list of health checks with their notes and output.

import {html, nothing} from './vendor/lit-html.js'
import {copy, icon, statusIcon} from './components.js'
import {failingSince} from './healthhistory.js'
import {failingFirst, serfCheckID, worst} from './health.js'

/** @typedef {import('./health.js').Check} Check */

/** @param {Check[]} list */
export function checkList(list) {
  const nodeFailed = list.some(check => check.CheckID === serfCheckID && check.Status === 'critical')
  return html`${nodeFailed ? html`<p class="notice warn">This node's agent is down, so its other checks show their last known status.</p>` : nothing}
    <ul class="checks" aria-label="Checks">${failingFirst(list, check => worst([check]), check => check.Name).map(check => html`<li class=${worst([check])}>
      <p>${statusIcon(worst([check]))}<b>${check.Name || check.CheckID}</b><span class="dim">${check.ServiceName ? 'service ' + check.ServiceName : 'node check'}${check.Type ? `, ${check.Type}` : ''}</span><span class="mono dim" title="Check ID">${check.CheckID}</span>${failingSince(check)}
        ${check.Output ? html`<button class="quiet" aria-label="Copy output" title="Copy output" @click=${() => copy(check.Output)}>${icon('copy')}</button>` : nothing}</p>
      ${check.Notes ? html`<p class="dim">${check.Notes}</p>` : nothing}
      ${check.Output ? html`<pre tabindex="0">${check.Output}</pre>` : nothing}</li>`)}</ul>`
}
