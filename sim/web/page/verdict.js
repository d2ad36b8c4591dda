// Says how a run ended, and what a planted bug changes.

import {html} from '../../../ui/page/vendor/lit-html.js'

/** The rule behind the `expect` steps. A reader's fault often breaks it, and that is no bug. */
export const expectation = 'what the scenario expects'

/** @param {import('./simulator.js').Reply} reply @param {() => void} playOn */
export function verdict({error, rule, detail, virtual = 0, hash, partial}, playOn) {
  if (error) return html`<span class="bad error">${error}</span>`
  if (partial) return html`The picture shows only the beginning of the run.`
  const run = html`<small>${(virtual / 1e9).toFixed(3)} virtual seconds · trace hash ${hash}</small>`
  if (!rule) return html`<b class="good">Every rule holds.</b> ${run}`
  if (rule === expectation) return html`<b>The scenario expected something else:</b> ${detail} <button @click=${playOn}>Play on anyway</button> ${run}`
  return html`<b class="bad">A rule is broken: ${rule}.</b> ${detail} ${run}`
}

/** @param {import('./contents.js').Bug} bug */
export const bugReport = bug => html`<p>${bug.What} <small>${bug.Section}</small></p>
  <details><summary>The change in the code</summary>${bug.Edits.map(edit => html`
    <pre tabindex="0"><b>${edit.File}</b><del>${edit.Old}</del><ins>${edit.New}</ins></pre>`)}</details>`
