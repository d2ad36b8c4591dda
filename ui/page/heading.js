// The heading of a page: its title, item count and "Copy as" button.

import {html, nothing} from './vendor/lit-html.js'
import {app} from './app.js'
import {copy, icon} from './components.js'

/** @typedef {import('./copy.js').Command} Command */

/** @param {import('./app.js').Page} page @param {number} [n] @param {unknown} [buttons] extra buttons */
export const heading = (page, n, buttons = nothing) => html`<header class="heading"><h1>${page.title}</h1>
  ${n === undefined ? nothing : html`<span class="number">${n.toLocaleString('en')}</span>`}<span class="fill"></span>${buttons}
  <button class="quiet" popovertarget="copy-as" title="Show equivalent commands">${icon('copy')}<span> Copy as</span></button>
  <div id="copy-as" popover>${commands(page.copy(app.route))}</div></header>`

/** Renders commands, each with a copy button.
 * @param {Command[]} list */
export const commands = list => html`<div class="commands">${list.map(({as, text}) => html`<p><span class="dim">${as}</span><code tabindex="0">${text}</code>
  <button type="button" class="quiet" aria-label="Copy the ${as} command" @click=${() => copy(text)}>${icon('copy')}</button></p>`)}</div>`
