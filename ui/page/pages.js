// All pages, in menu order.

import {services} from './pages/services.js'
import {nodes} from './pages/nodes.js'
import {kv} from './pages/kv.js'
import {history} from './pages/history.js'
import {sessions} from './pages/sessions.js'
import {members} from './pages/members.js'
import {events} from './pages/events.js'
import {cluster} from './pages/cluster.js'
import {datacenters} from './pages/datacenters.js'
import {access} from './pages/access.js'

export const pages = [services, nodes, kv, history, sessions, cluster, members, events, datacenters, access]

/** @param {string} name */
export const pageOf = name => pages.find(page => page.name === name) ?? services
