// Shows the view that the URL selects: a page of the book or an experiment.

import {Experiment} from './experiment.js'
import {fromHash, toHash} from './setup.js'

const main = /** @type {HTMLElement} */ (document.querySelector('main'))

function showExperiment() {
  const experiment = new Experiment(fromHash(location.hash))
  // Each run adds a history entry, so the browser's Back button undoes a fault.
  experiment.onrun = hash => {
    const {name, seed} = fromHash(hash)
    history[hash === toHash(fromHash(location.hash)) ? 'replaceState' : 'pushState'](null, '', hash)
    document.title = `${name}, seed ${seed} · Praetor`
  }
  delete main.dataset.page
  main.replaceChildren(experiment.element)
  scrollTo(0, 0)
}

/** @param {string} path @param {string} section */
async function showPage(path, section) {
  if (main.dataset.page !== path) {
    main.dataset.page = path
    main.replaceChildren()
    const page = await (await import('./book.js')).article(path)
    if (main.dataset.page !== path) return
    main.replaceChildren(page)
    document.title = `${page.querySelector('h1')?.textContent ?? path} · Praetor`
    if (section) await Promise.allSettled([...page.querySelectorAll('img')].map(image => image.decode())) // loading images shifts the section
  }
  (document.getElementById(section) ?? document.body).scrollIntoView()
}

function show() {
  const {page, section = ''} = Object.fromEntries(new URLSearchParams(location.hash.slice(1)))
  if (page) showPage(page, section)
  else showExperiment()
}

addEventListener('hashchange', show)
show()
