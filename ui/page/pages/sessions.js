// The Sessions page: lock holders, their health checks, and what happens to their keys when they
// are invalidated.

import {html, nothing} from '../vendor/lit-html.js'
import {app} from '../app.js'
import {put, read} from '../api.js'
import {link} from '../route.js'
import {curl, operands, praetor} from '../copy.js'
import {confirm} from '../dialog.js'
import {search} from '../filter.js'
import {heading} from '../heading.js'
import {emptyList, rows, filter, sideBySide} from '../list.js'
import {withResponse, copyable, empty, properties, icon, toast} from '../components.js'
import {count, duration} from '../format.js'
import {v1} from '../url.js'

/** @typedef {{ID: string, Name: string, Node: string, LockDelay: number, Behavior: string, TTL: string, NodeChecks: string[] | null, ServiceChecks: {ID: string}[] | null, CreateIndex: number}} Session */

const listPath = v1`session/list?stale`

/** The keys that each session holds. They are loaded on demand, because finding them requires reading
 * all keys.
 * @type {Map<string, string[]>} */
const heldKeys = new Map()

/** @type {import('../app.js').Page} */
export const sessions = {
  name: 'sessions', title: 'Sessions', shortcut: 'l', permissions: 'session:read on the node of the session',
  paths: () => [listPath],
  copy: route => (route.id ? [curl(v1`session/info/${route.id}`), praetor('session info', ...operands(route.id))] : [curl(v1`session/list`), praetor('session list')]),
  draw: route => sideBySide(html`
    ${heading(sessions, app.body(listPath)?.length)}${filter('Filter by name, node or ID')}
    ${withResponse(listPath, 'No sessions', body => {
      const found = search(/** @type {Session[]} */ (body), route.query.q ?? '', s => [s.Name, s.Node, s.ID].join(' '), () => '')
      return found.length ? rows({
        name: 'Sessions', items: found, selected: s => s.ID === route.id, href: s => link('sessions', s.ID, {q: route.query.q ?? ''}),
        row: s => html`${icon('sessions')}<b>${s.Name || s.ID.slice(0, 8)}</b><span class="dim">${s.Node}</span><span class="amount">${s.TTL || 'no TTL'}</span>`,
      }) : emptyList(listPath, 'sessions', route.query.q, 'A session holds locks on keys. Run "praetor lock" to create one.')
    })}`, route.id ? detail(route.id) : nothing),
}

/** @param {string} id */
function detail(id) {
  const session = /** @type {Session[]} */ (app.body(listPath) ?? []).find(s => s.ID === id)
  if (!session) return empty('No such session', 'It has been invalidated, or you do not have permission to view it.')
  const keys = heldKeys.get(id)
  return html`<header>${icon('sessions')}<h2>${session.Name || 'Session'}</h2><span class="fill"></span><button class="danger" @click=${() => confirmDestroy(session)}>Destroy…</button></header>
    ${properties([
      ['ID', copyable(id, 'ID')], ['Node', html`<a href=${link('nodes', session.Node)}>${session.Node}</a>`],
      ['TTL', session.TTL || 'none (valid while its node and checks are healthy)'], ['On invalidation', session.Behavior === 'delete' ? 'its keys are deleted' : 'its keys are released'],
      ['Lock delay', duration(session.LockDelay / 1e6)], ['Depends on', [...(session.NodeChecks ?? []), ...(session.ServiceChecks ?? []).map(c => c.ID)].join(', ') || 'no checks'],
    ])}
    <h3>Keys</h3>${keys ? html`<ul class="lines">${keys.map(key => html`<li>${icon('key')}<a href=${link('kv', key)}>${key}</a></li>`)}${keys.length ? nothing : html`<li class="dim">This session holds no keys that you can read.</li>`}</ul>`
      : html`<p><button @click=${() => loadHeldKeys().then(() => app.draw(), error => toast(String(error)))}>Find locked keys</button></p>`}`
}

/** Reads all keys to find out which session holds each. */
async function loadHeldKeys() {
  const entries = /** @type {import('../folder.js').Entry[]} */ ((await read(v1`kv/?recurse&stale`)) ?? [])
  heldKeys.clear()
  for (const session of /** @type {Session[]} */ (app.body(listPath) ?? [])) heldKeys.set(session.ID, [])
  for (const {Session, Key} of entries) if (Session) heldKeys.get(Session)?.push(Key)
}

/** @param {Session} session */
async function confirmDestroy(session) {
  await loadHeldKeys().catch(() => {})
  const keys = heldKeys.get(session.ID) ?? []
  confirm({
    title: `Destroy session ${session.Name}?`, button: 'Destroy',
    text: html`<p>${keys.length ? html`${count(keys.length, 'key')} will be ${session.Behavior === 'delete' ? html`<b>deleted</b>` : 'released'}:` : 'This session holds no keys that you can read.'}</p>
      <ol class="plan">${keys.slice(0, 100).map(key => html`<li>${key}</li>`)}</ol>`,
    copy: [curl(v1`session/destroy/${session.ID}`, {method: 'PUT'}), praetor('session destroy', ...operands(session.ID))],
    async action() {
      await put(v1`session/destroy/${session.ID}`)
      location.hash = link('sessions')
      toast('Session destroyed')
    },
  })
}
