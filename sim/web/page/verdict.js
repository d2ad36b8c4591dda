// Renders the result of a run and the description of a planted bug.

import {html} from '../../../ui/page/vendor/lit-html.js'

/** The invariant that `expect` steps check. A fault added by the reader often violates it, which is not
 * a bug. */
export const expectation = 'scenario expectations hold'

/** @param {import('./simulator.js').Reply} reply @param {() => void} continueRun */
export function verdict({error, rule, detail, virtual = 0, hash, partial}, continueRun) {
  if (error) return html`<span class="bad error">${error}</span>`
  if (partial) return html`The diagram shows only the start of the run.`
  const run = html`<small>${(virtual / 1e9).toFixed(3)} virtual seconds · trace hash ${hash}</small>`
  if (!rule) return html`<b class="good">All invariants hold.</b> ${run}`
  if (rule === expectation) return html`<b>An expectation in the scenario failed:</b> ${detail} <button @click=${continueRun}>Continue anyway</button> ${run}`
  return html`<b class="bad">Invariant violated: ${rule}.</b> ${detail} ${run}`
}

/** @param {import('./contents.js').Bug} bug */
export const bugReport = bug => html`<p>${bug.What} <small>${bug.Section}</small></p>
  <details><summary>Code change</summary>${bug.Edits.map(edit => html`
    <pre tabindex="0"><b>${edit.File}</b><del>${edit.Old}</del><ins>${edit.New}</ins></pre>`)}</details>`
