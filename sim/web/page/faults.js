// The fault menu, which opens when the reader clicks a lifeline.

import {html, render} from '../../../ui/page/vendor/lit-html.js'
import {seconds} from '../../story/player.js'

const menu = Object.assign(document.createElement('dialog'), {className: 'faults', ariaLabel: 'Faults', onclick: () => menu.close()})
document.body.append(menu)

/** Returns the faults available for a host, as pairs of label and scenario step.
 * @param {string} host @param {boolean} up */
const faultsFor = (host, up) => [
  ...up ? [['Crash', `crash ${host}`], ['Restart', `bounce ${host}`], ['Pause', `pause ${host} for 5s`]] : [['Restart', `restart ${host}`]],
  ['Isolate', `isolate ${host}`], ['Reconnect', `heal ${host}`], ['Slow disk', `disk ${host} sync=200ms`],
]

/** @param {import('../../story/player.js').Spot} spot @param {(step: string) => void} add @param {() => void} showDetail */
export function showFaultMenu({host, at, up, left, top}, add, showDetail) {
  render(html`<p><b>${host}</b> at ${seconds(at)}</p>
    ${faultsFor(host, up).map(([name, step]) => html`<button @click=${() => add(step)}>${name} <code>${step}</code></button>`)}
    <hr><button @click=${showDetail}>Draw every event from here</button>`, menu)
  menu.showModal()
  menu.style.left = Math.max(0, Math.min(left + 4, innerWidth - menu.offsetWidth - 20)) + 'px'
  menu.style.top = Math.max(0, Math.min(top + 4, innerHeight - menu.offsetHeight - 8)) + 'px'
}
