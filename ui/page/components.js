// Small components that the pages share.

import {html, svg, nothing} from './vendor/lit-html.js'
import {missingPermission, isUnknownToken} from './acl.js'
import {link} from './route.js'
import {app, tryOr} from './app.js'
import {toClipboard} from './copy.js'

/** @typedef {import('./app.js').Template} Template */

/** Icons, 16 by 16 pixels. States differ in shape as well as color. */
const icons = {
  passing: svg`<circle cx="8" cy="8" r="7" class="fill"/><path d="M4.8 8.3l2.2 2.2 4.3-4.7" class="ink"/>`,
  warning: svg`<path d="M8 1.2l7 12.9H1z" class="fill"/><path d="M8 6v3.6M8 11.6v.4" class="ink"/>`,
  critical: svg`<path d="M5.1 1h5.8L15 5.1v5.8L10.9 15H5.1L1 10.9V5.1z" class="fill"/><path d="M5.6 5.6l4.8 4.8M10.4 5.6l-4.8 4.8" class="ink"/>`,
  maintenance: svg`<circle cx="8" cy="8" r="7" class="fill"/><path d="M6.2 5.4v5.2M9.8 5.4v5.2" class="ink"/>`,
  services: svg`<path d="M8 1.5l5.8 3.2v6.6L8 14.5l-5.8-3.2V4.7zM2.4 4.8L8 8l5.6-3.2M8 8v6.3"/>`,
  nodes: svg`<rect x="1.5" y="2.5" width="13" height="4.5" rx="1"/><rect x="1.5" y="9" width="13" height="4.5" rx="1"/><path d="M4 4.75h.1M4 11.25h.1"/>`,
  kv: svg`<circle cx="5" cy="11" r="3"/><path d="M7.2 8.8L14 2M11 5l2.2 2.2"/>`,
  sessions: svg`<rect x="2.5" y="7" width="11" height="7" rx="1.2"/><path d="M5 7V4.8a3 3 0 016 0V7"/>`,
  members: svg`<circle cx="8" cy="3.5" r="2"/><circle cx="3.5" cy="12" r="2"/><circle cx="12.5" cy="12" r="2"/><path d="M7 5.3L4.4 10.2M9 5.3l2.6 4.9M5.5 12h5"/>`,
  events: svg`<path d="M9 1.5L3 9.2h4.5L7 14.5l6-7.7H8.5z"/>`,
  history: svg`<path d="M1.9 9.5A6.3 6.3 0 102.4 5.1M1.8 2v3.4h3.4M8 4.8V8l2.3 1.6"/>`,
  added: svg`<circle cx="8" cy="8" r="6.3"/><path d="M5.2 8h5.6M8 5.2v5.6"/>`,
  removed: svg`<circle cx="8" cy="8" r="6.3"/><path d="M5.2 8h5.6"/>`,
  expand: svg`<path d="M6 3.5L10.5 8 6 12.5"/>`,
  cluster: svg`<path d="M2 13V9.5M6 13V4M10 13V6.5M14 13V2"/>`,
  datacenters: svg`<circle cx="8" cy="8" r="6.3"/><path d="M1.7 8h12.6M8 1.7c4.4 4 4.4 8.6 0 12.6M8 1.7c-4.4 4-4.4 8.6 0 12.6"/>`,
  access: svg`<path d="M8 1.5l5.5 2v4.2c0 3.2-2.2 5.5-5.5 6.8-3.3-1.3-5.5-3.6-5.5-6.8V3.5z"/>`,
  person: svg`<circle cx="8" cy="5" r="3"/><path d="M2.5 14.5a5.5 4.5 0 0111 0"/>`,
  folder: svg`<path d="M1.5 3.5h4.6l1.5 2h6.9v7.5h-13z"/>`,
  key: svg`<path d="M4 1.5h5.5L12.5 4.5v10H4zM9.3 1.7v3h3"/>`,
  copy: svg`<rect x="5.5" y="5.5" width="8.5" height="8.5" rx="1.3"/><path d="M3.8 10.5H2V2h8.5v1.8"/>`,
  search: svg`<circle cx="7" cy="7" r="4.7"/><path d="M10.6 10.6L14 14"/>`,
  close: svg`<path d="M3.5 3.5l9 9M12.5 3.5l-9 9"/>`,
  back: svg`<path d="M10 2.8L4.8 8l5.2 5.2"/>`,
  leader: svg`<path d="M2 12.5h12M2.5 10.5L1.8 4.2 5.3 7 8 2.5 10.7 7l3.5-2.8-.7 6.3z"/>`,
  theme: svg`<circle cx="8" cy="8" r="6.3"/><path d="M8 1.7a6.3 6.3 0 010 12.6z" class="solid"/>`,
}

/** @typedef {keyof typeof icons} IconName */

/** @param {string} name @param {string} [label] for screen readers @returns {Template} */
export const icon = (name, label) => html`<svg class="icon ${name}" viewBox="0 0 16 16" aria-hidden=${label ? nothing : 'true'}
  role=${label ? 'img' : nothing} aria-label=${label ?? nothing}>${icons[/** @type {IconName} */ (name)] ?? icons.critical}</svg>`

/** Renders the icon of a state, labeled for screen readers.
 * @param {string} state */
export const statusIcon = state => icon(state, state)

/** Renders text with a copy button.
 * @param {string} text @param {string} label */
export const copyable = (text, label) => html`<span class="copyable"><span class="mono">${text}</span><button class="quiet" title="Copy ${label}"
  aria-label="Copy ${label} ${text}" @click=${(/** @type {Event} */ e) => { e.preventDefault(); copy(text) }}>${icon('copy')}</button></span>`

/** @param {string} text */
export function copy(text) {
  toClipboard(text).then(() => toast('Copied'), () => toast('The browser does not allow copying.'))
}

/** The current toast message, and the timer that hides it. */
export const toasts = {text: '', timer: 0}

/** @param {string} text */
export function toast(text) {
  clearTimeout(toasts.timer)
  toasts.text = text
  toasts.timer = setTimeout(() => { toasts.text = ''; app.draw() }, 3000)
  app.announce(text)
  app.draw()
}

/** @param {string[]} tags @param {(tag: string) => string} [href] */
export const tagList = (tags, href) => html`<span class="tags">${tags.map(tag => (href ? html`<a class="tag" href=${href(tag)}>${tag}</a>` : html`<span class="tag">${tag}</span>`))}</span>`

/** Renders an empty state.
 * @param {string} title @param {unknown} [details] */
export const empty = (title, details = nothing) => html`<div class="empty"><p class="big">${title}</p><p>${details}</p></div>`

/** A placeholder that keeps the layout stable while data loads. */
export const loading = html`<div class="loading" role="status" aria-label="Loading"><i></i><i></i><i></i><i></i></div>`

/** Renders advice followed by a reload button.
 * @param {string} advice */
export const withReloadButton = advice => html`${advice} <button @click=${() => location.reload()}>Reload</button>`

export const accessAdvice = 'The agent or a proxy in front of it rejected your request. Sign in again, or ask your administrator for read access.'
export const versionAdvice = 'The agent may be running a newer version than this page.'

/** Reports whether an HTTP status means that access was denied.
 * @param {number} status */
export const isForbidden = status => status === 401 || status === 403

/** Renders the response for path by calling draw. It renders a placeholder instead while the response
 * is loading, if nothing was found, or if the agent returned an error.
 * @param {string} path @param {string} notFoundTitle @param {(body: any) => Template} draw */
export function withResponse(path, notFoundTitle, draw) {
  const response = app.live.responses.get(path)
  if (!response) return app.live.state === 'rejected' ? empty('Nothing to show') : loading
  if (response.body !== undefined) return tryOr(() => draw(response.body), () => empty('Unexpected response from the agent', withReloadButton(versionAdvice)))
  const permission = missingPermission(response.error)
  if (permission) return empty('You do not have access', html`You need <b>${permission.resource}:${permission.access}</b>${permission.name && ` on ${permission.name}`}. <a href=${link('access', '', permission)}>See why, or sign in</a>`)
  if (isUnknownToken(response.error)) return empty('You do not have access', 'The agent does not recognize the token.')
  if (isForbidden(response.status)) return empty('You do not have access', html`${withReloadButton(accessAdvice)}<span class="error-detail">${response.status}: ${response.error}</span>`)
  if (response.status === 400) return empty('Invalid request', html`<span class="error-detail">${response.error}</span>`)
  return response.error ? empty('The request failed', response.error) : empty(notFoundTitle)
}

/** Renders the servers as the agent's diagnosis describes them. None is green without a leader, because
 * gossip takes a while to notice a failure.
 * @param {import('./summary.js').Quorum} quorum */
export const serverList = ({OK, Servers}) => html`<ul class="lines" aria-label="Servers">${Servers.map(({Name, State, Voter}) => {
  const reachable = ['leader', 'follower', 'alive'].includes(State)
  return html`<li>${statusIcon(!reachable ? 'critical' : OK ? 'passing' : 'warning')}<b>${Name}</b>${Voter ? nothing : html`<span class="dim">non-voter</span>`}<span class="fill"></span>${reachable && !OK ? 'alive according to gossip' : State}</li>`
})}</ul>`

/** Renders a list of names and values, omitting empty values.
 * @param {[string, unknown][]} rows */
export const properties = rows => html`<dl class="facts">${rows.filter(([, value]) => value !== '' && value !== undefined)
  .map(([name, value]) => html`<div><dt>${name}</dt><dd>${value}</dd></div>`)}</dl>`
