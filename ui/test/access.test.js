// Browser tests against a cluster with default-deny ACLs. An administrator uses a server, and a
// developer with a restricted token uses a client agent.

import assert from 'node:assert/strict'
import {execSync} from 'node:child_process'
import {readFile} from 'node:fs/promises'
import {after, before, test} from 'node:test'
import {assertAccessible, launch, newTab, visit} from './chromium.js'
import {Cluster, until} from './cluster.js'

const cluster = new Cluster('11111111-2222-4333-8444-555555555555')
const rules = 'key_prefix "config/web/" { policy = "read" }\nservice "web" { policy = "read" }\nnode "web1" { policy = "read" }\n'
const browserErrors = []
let browser, admin, developer, token

/** Opens a tab on an agent, and returns helpers that act as a user in it. */
async function openUser(agent) {
  const page = await newTab(browser, browserErrors)
  page.on('request', request => { if ([cluster.token, token?.SecretID].some(secret => secret && request.url().includes(secret))) browserErrors.push('a secret appeared in a URL') })
  const press = name => page.getByRole('button', {name, exact: true}).last().click() // the dialog comes last in the DOM
  const field = label => page.locator('dialog[open]').getByLabel(label)
  const waitForReload = action => Promise.all([page.waitForEvent('load'), action()])
  return {
    page, press, field, waitForReload,
    open: address => visit(page, cluster.url(agent) + 'ui/', address),
    expectText: text => page.getByText(text).filter({visible: true}).first().waitFor(),
    row: text => page.locator('.row').filter({has: page.locator('b, .branch', {hasText: text})}),
    async submit(name) {
      await press(name)
      await page.locator('dialog[open]').waitFor({state: 'detached'})
    },
    async signIn(secret) {
      await press('Sign in')
      await field('Secret').fill(secret)
      await waitForReload(() => press('Use this token'))
    },
  }
}

before(async () => {
  await cluster.up()
  await cluster.populate()
  browser = await launch()
  admin = await openUser('s1')
  developer = await openUser('web1')
})

after(async () => {
  await browser?.close()
  await cluster.down()
})

test('the page offers sign-in and rejects an unknown token', async () => {
  await admin.open('services')
  await admin.expectText('You are not signed in')
  await admin.press('Sign in')
  await admin.field('Secret').fill('wrong')
  await admin.press('Use this token')
  await admin.expectText('No token has this secret')
  await admin.submit('Cancel')
  await admin.signIn(cluster.token)
  await admin.row('postgres').waitFor()
  assert.equal(await admin.page.evaluate(() => localStorage.length), 0, 'the token must not outlive the tab')
})

test('a policy, a role and a token can be created', async () => {
  await admin.open('access?kind=policy')
  await admin.press('New policy')
  await admin.field('Name').fill('web-read')
  await admin.field('Rules').fill('keys "a" { policy = "read" }')
  await admin.press('Create')
  await admin.page.locator('dialog [role=alert]', {hasText: 'keys'}).waitFor()
  await admin.field('Rules').fill(rules)
  await admin.page.keyboard.press('Escape')
  await admin.page.keyboard.press('Escape')
  await admin.expectText('You have unsaved input')
  await admin.press('Copy as')
  await admin.expectText('-name=web-read')
  await admin.submit('Create')
  await admin.page.locator('.detail pre', {hasText: 'config/web/'}).waitFor()
  await assertAccessible(admin.page)

  await admin.open('access?kind=role')
  await admin.press('New role')
  await admin.field('Name').fill('developers')
  await admin.field('web-read').check()
  await admin.submit('Create')

  await admin.open('access?kind=token')
  await admin.press('New token')
  await admin.field('Description').fill('<img> team')
  await admin.field('developers').check()
  await admin.field('Expires after').fill('24h')
  await assertAccessible(admin.page)
  await admin.submit('Create')
  await admin.row('<img> team').waitFor()
  token = (await cluster.get('acl/tokens')).find(t => t.Description === '<img> team')
  assert(token.ExpirationTime && token.Roles[0].Name === 'developers')
  for (const secret of [token.SecretID, cluster.token]) assert(!(await admin.page.content()).includes(secret))
  for (const name of ['s1', 's2', 's3']) await until(`${name} has the token`, async () => (await cluster.request(`acl/token/${token.AccessorID}?stale`, name)).ok)
})

test('a token can be edited and its permissions checked', async () => {
  await admin.press('Edit…')
  await admin.field('Description').fill('web team')
  await admin.submit('Save')
  const updated = await cluster.get('acl/token/' + token.AccessorID)
  assert.deepEqual(updated, {...token, Description: 'web team', Hash: updated.Hash, ModifyIndex: updated.ModifyIndex})
  await admin.press('Check permissions…')
  await admin.field('Resource name').fill('config/web/port')
  await admin.press('Check')
  await admin.expectText(/is allowed: .*web-read/)
  await admin.submit('Close')
})

test('with a restricted token, each page works or names the missing permission', async () => {
  await developer.open('services')
  await developer.signIn(token.SecretID)
  await cluster.put('event/fire/deploy', '', 'web1')
  const pages = {
    'services/web': ['1 instance', 'you need service:read', 'No failing checks are visible to your token'], 'nodes/web1': ['HTTP health', 'you need node:read'],
    'kv/config/web/port': ['Modify index', 'you need key:read'], 'sessions': ['you need session:read'], 'cluster': [/You need operator:read/, 'Incarnation'],
    'members': ['alive', 'you need node:read'], 'events': ['you need event:read'], 'datacenters': ['current', 'No failing checks are visible to your token'],
    'access': ['web-read', 'your sign-in'], 'access?kind=token': ['You need acl:read'], 'kv/release': ['You need key:read on release'],
  }
  for (const [address, texts] of Object.entries(pages)) {
    await developer.open(address)
    for (const text of texts) await developer.expectText(text)
    assert.doesNotMatch(await developer.page.locator('main').innerText(), /postgres|web2|nightly/, address)
  }
  await developer.page.getByText('See why').click()
  await developer.expectText('is denied: no rule grants it')
  await assertAccessible(developer.page)
})

test('a rejected write preserves the draft, and a download contains the value', async () => {
  await developer.open('kv/config/web/port')
  const [file] = await Promise.all([developer.page.waitForEvent('download'), developer.press('Download')])
  assert.equal(await readFile(await file.path(), 'utf8'), '8080')
  await developer.page.getByLabel('Value of').fill('9090')
  await developer.press('Save')
  await developer.expectText("lacks permission 'key:write'")
  assert.equal(await developer.page.getByLabel('Value of').inputValue(), '9090')
  await developer.press('Discard')
})

test('a policy change updates open pages, and a concurrent edit shows a warning', async () => {
  const policy = await cluster.get('acl/policy/name/web-read')
  await developer.open('services')
  await admin.open(`access/${policy.ID}?kind=policy`)
  await admin.press('Edit…')
  await admin.field('Rules').fill(rules + 'service "redis" { policy = "read" }')
  await cluster.put('acl/policy/' + policy.ID, {...policy, Description: 'theirs'})
  await admin.press('Save')
  await admin.expectText('Someone else changed this policy')
  await admin.submit('Save')
  await developer.row('redis').waitFor()
})

test('the command copied from a form has the same effect as the form', async () => {
  await admin.open(`access/${token.Roles[0].ID}?kind=role`)
  await admin.press('Edit…')
  await admin.field('Node identities').fill('web1')
  await admin.press('Copy as')
  const command = await admin.page.locator('dialog code', {hasText: 'praetor acl'}).textContent()
  await admin.submit('Cancel')
  execSync(command.replace('praetor', '"$PRAETOR"'), {env: {...process.env, CONSUL_HTTP_TOKEN: cluster.token}})
  const role = await cluster.get('acl/role/name/developers')
  assert.deepEqual([role.NodeIdentities, role.Policies[0].Name], [[{NodeName: 'web1', Datacenter: 'dc1'}], 'web-read'])
})

test('a rule that overrides another produces a warning', async () => {
  await admin.open('access?kind=token')
  await admin.press('New token')
  await admin.field('global-management').check()
  await admin.field('web-read').check()
  await admin.press('Create')
  await admin.page.locator('dialog .notice.warn', {hasText: '"config/web/"'}).first().waitFor()
  await admin.submit('Close')
})

test('tokens, policies and roles can be deleted, and a deleted token loses access', async () => {
  const policy = await cluster.get('acl/policy/name/web-read')
  for (const [kind, id, text] of [['token', token.AccessorID, 'will be rejected'], ['policy', policy.ID, 'no longer apply to developers'], ['role', token.Roles[0].ID, 'cannot be undone']]) {
    await admin.open(`access/${id}?kind=${kind}`)
    await admin.press('Delete…')
    await admin.expectText(text)
    await admin.submit('Delete')
    assert(!(await cluster.request(`acl/${kind}/${id}`, 's1')).ok, kind)
  }
  await developer.expectText('Your token is not valid')
  await developer.expectText('The agent does not recognize the token')
  await developer.waitForReload(() => developer.press('Sign out'))
  await developer.expectText('You are not signed in')
})

test('the browser reported no errors', () => assert.deepEqual(browserErrors, []))
