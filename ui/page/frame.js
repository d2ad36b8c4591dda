// The layout around every page: the menu, the status summary and the connection state.

import {html, nothing} from './vendor/lit-html.js'
import {app, tryOr} from './app.js'
import {anonymousID, nameOf, isUnknownToken} from './acl.js'
import {link} from './route.js'
import {datacenterURL, isUnreachable} from './datacenter.js'
import {pages, pageOf} from './pages.js'
import {datacentersPath, currentDC, clusterSummary, diagnosis, isLeaderless, mayBeFiltered, tokenPath, serversPath} from './clusterstate.js'
import {empty, isForbidden, icon, withReloadButton, accessAdvice, versionAdvice, toasts} from './components.js'
import {duration} from './format.js'
import {openPalette} from './palette.js'
import {showHelp} from './keys.js'
import {signIn} from './signin.js'
import {cycleTheme} from './theme.js'
import {secret, useToken} from './token.js'
import {v1} from './url.js'

export function frame() {
  const page = pageOf(app.route.page)
  return html`<a class="skip" href="#main" @click=${(/** @type {Event} */ e) => { e.preventDefault(); /** @type {HTMLElement} */ (document.querySelector('#main'))?.focus() }}>Skip to content</a>
    <nav aria-label="Pages"><a class="logo" href=${link('cluster')} aria-label="Praetor, cluster"><svg viewBox="0 0 32 32" aria-hidden="true"><path d="M6 4h20v17.5L16 28 6 21.5z" class="toga"/><path d="M20.5 4H26v17.5l-5.5 3.6z" class="stripe"/></svg><span>Praetor</span></a>${tryOr(datacenterSelect, () => nothing)}
      <ul>${pages.map(({name, title}) => html`<li><a href=${link(name)} aria-current=${page.name === name ? 'page' : nothing}>${icon(name)}<span>${title}</span>${tryOr(() => badge(name), () => nothing)}</a></li>`)}</ul>
      <div class="tools"><button class="quiet" @click=${openPalette} title="Search (: or Ctrl-K)">${icon('search')}<span>Search</span><kbd>:</kbd></button>
        <button class="quiet" @click=${cycleTheme} title="Switch between the dark, light and system themes">${icon('theme')}<span>Theme</span></button>
        <button class="quiet" @click=${showHelp} title="Keyboard shortcuts (?)"><span class="icon" aria-hidden="true">?</span><span>Shortcuts</span><kbd>?</kbd></button>${tryOr(account, () => nothing)}</div></nav>
    <main id="main" tabindex="-1">${tryOr(banner, () => errorBanner('Unexpected response from the agent.', versionAdvice))}
      ${tryOr(() => hiddenResultsNotice(page), () => nothing)}<div class="page ${page.name}">${tryOr(() => page.draw(app.route), () => empty('This page cannot be displayed', withReloadButton(versionAdvice)))}</div></main>
    ${toasts.text ? html`<p class="toast">${toasts.text}</p>` : nothing}`
}

/** Renders the datacenter selector if there are several datacenters.
 * @param {string[]} [names] */
const datacenterSelect = (names = app.body(datacentersPath) ?? []) => (names.length < 2 ? nothing : html`<select aria-label="Datacenter" @change=${(/** @type {Event} */ e) => { location.href = datacenterURL(/** @type {HTMLSelectElement} */ (e.target).value, link(app.route.page)) }}>
  ${[...new Set([currentDC(), ...names].sort())].map(name => html`<option .selected=${name === currentDC()}>${name}</option>`)}</select>`)

/** Renders the account button if ACLs are enabled. */
function account() {
  const token = app.body(tokenPath)
  if (!token) return nothing
  return html`<button class="quiet" @click=${secret ? () => { location.hash = link('access') } : signIn}>${icon('person')}<span class="account">${secret ? nameOf(token) : 'Sign in'}</span></button>`
}

/** Renders a notice if ACLs may have hidden results, naming the required permission.
 * @param {import('./app.js').Page} page */
function hiddenResultsNotice(page) {
  const paths = page.paths(app.route).filter(path => page.name === 'history' || !path.startsWith(v1`history/`)) // page.permissions does not cover them
  if (!page.permissions || !paths.some(mayBeFiltered)) return nothing
  const isAnonymous = app.body(tokenPath)?.AccessorID === anonymousID
  return html`<p class="partial">${icon('access')}<span>${isAnonymous ? 'You are not signed in, so some results may be hidden.' : 'Some results are hidden from your token.'}
    To see them, you need ${page.permissions}.</span>${isAnonymous ? html`<button class="main" @click=${signIn}>Sign in…</button>` : html`<a href=${link('access')}>Your token</a>`}</p>`
}

/** Renders the failure count next to a menu item.
 * @param {string} name */
function badge(name) {
  const {Services = [], FailedNodes = [], UnhealthyNodes = []} = diagnosis() ?? {}
  const n = name === 'services' ? Services.filter(service => service.Critical).length
    : name === 'nodes' ? FailedNodes.length + UnhealthyNodes.filter(node => node.Status === 'critical').length
      : name === 'cluster' && isLeaderless() ? 1 : 0
  return n ? html`<span class="badge" title="failing">${n}</span>` : nothing
}

/** Renders a banner with an error and advice.
 * @param {string} title @param {string} advice */
const errorBanner = (title, advice) => html`<p class="banner bad" role="alert">${icon('critical')}<span><b>${title}</b> ${withReloadButton(advice)}</span></p>`

/** Renders the status summary or, if the connection is lost, the age of the data. */
function banner() {
  const {state, lastReceived, rejectedStatus} = app.live
  if (state === 'disconnected') {
    return html`<p class="banner bad" role="alert">${icon('critical')}<span><b>The agent is not responding.</b> ${lastReceived ? `The data shown is ${duration(Date.now() - lastReceived)} old.` : ''} Retrying…</span></p>`
  }
  if (state === 'rejected') return isForbidden(rejectedStatus) ? errorBanner('Access denied.', accessAdvice) : errorBanner(`The agent rejected this page's request (status ${rejectedStatus}).`, versionAdvice)
  if (isUnreachable(app.live.responses.get(serversPath))) {
    return html`<p class="banner bad" role="alert">${icon('critical')}<span><b>${currentDC()} is unreachable from this agent.</b> <a href=${link('datacenters')}>All datacenters</a></span></p>`
  }
  if (isUnknownToken(app.live.responses.get(tokenPath)?.error)) {
    return html`<p class="banner bad" role="alert">${icon('critical')}<span><b>${secret ? 'Your token' : "The agent's default token"} is not valid.</b> It may have expired or been deleted.
      <button @click=${signIn}>Sign in…</button>${secret ? html`<button @click=${() => useToken('')}>Sign out</button>` : nothing}</span></p>`
  }
  const summary = clusterSummary()
  const level = summary?.level
  const icons = {good: 'passing', warn: 'warning', bad: 'critical'}
  const reloadButton = app.live.hasNewVersion ? html`<button @click=${() => location.reload()}>Reload to get the new version</button>` : nothing
  return html`<p class="banner ${level ?? ''}">${level ? icon(icons[level]) : nothing}
    <span>${summary && (app.body(datacentersPath)?.length ?? 0) > 1 ? html`<b>${currentDC()}</b>: ` : nothing}${summary ? summary.parts.map(part => (part.href ? html`<a href=${part.href}>${part.text}</a>` : part.text)) : 'Loading cluster status…'}</span>${reloadButton}
    <span class="live" title="This page updates automatically">live</span></p>`
}
