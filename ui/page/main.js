// The entry point. The route determines which paths to watch, and responses and key presses trigger
// redraws.

import {render} from './vendor/lit-html.js'
import {app, tryOr} from './app.js'
import {link, parse} from './route.js'
import {datacenterURL, selectedDC} from './datacenter.js'
import {frame} from './frame.js'
import {listenForShortcuts} from './keys.js'
import {Live} from './live.js'
import {pageOf} from './pages.js'
import {sharedPaths} from './clusterstate.js'
import {restoreTheme} from './theme.js'

const root = /** @type {HTMLElement} */ (document.getElementById('page'))

app.live = new Live(() => app.draw())

let drawn = false
app.setRenderer(() => {
  if (!drawn) root.replaceChildren()
  drawn = true
  document.title = [app.route.id, pageOf(app.route.page).title, 'Praetor'].filter(Boolean).join(' · ')
  app.list = {hrefs: [], selected: -1}
  tryOr(() => app.live.watch([...sharedPaths(), ...pageOf(app.route.page).paths(app.route)]), () => {}) // a response can add paths to watch
  render(frame(), root)
})

/** Shows the route in the URL. */
function navigate() {
  const {page, id, query, dc} = (app.route = parse(location.hash))
  if (dc === selectedDC) history.replaceState(null, '', datacenterURL(dc, link(page, id, query)))
  else if (dc) location.replace(datacenterURL(dc, link(page, id, query)))
  app.draw()
}
addEventListener('hashchange', navigate)
addEventListener('resize', () => app.draw())
setInterval(() => app.draw(), 10_000) // refresh relative times

restoreTheme()
listenForShortcuts()
navigate()
app.drawNow() // open the live connection without waiting for a frame
