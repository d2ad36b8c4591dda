// One experiment: a scenario in an editor, a seed, a planted bug, and the run that they give.

import {html, render} from '../../../ui/page/vendor/lit-html.js'
import {Player} from '../../story/player.js'
import {contents} from './contents.js'
import {offerFaults} from './faults.js'
import {questionsAbout} from './questions.js'
import {Quiz} from './quiz.js'
import {fromAddress, toAddress, toCommand} from './setup.js'
import {simulate, stop} from './simulator.js'
import {bugReport, expectation, verdict} from './verdict.js'

/** @typedef {import('./setup.js').Setup} Setup */

/** How many seeds one search for a failure tries. */
const searchLength = 100

/** An edited scenario is a file of the reader's. @param {string} name */
const fileName = name => name.endsWith('.txt') ? name : `my-${name}.txt`

export class Experiment {
  element = Object.assign(document.createElement('div'), {className: 'experiment'})
  /** Called after each run with its address. @type {(address: string) => void} */
  onrun = () => {}

  #stage = document.createElement('div')
  #player = new Player(this.#stage)
  #setup
  /** @type {import('./simulator.js').Reply} */
  #reply = {error: ''}
  /** @type {Quiz | undefined} */
  #quiz
  /** What is being computed, or ''. */
  #busy = ''
  /** The line that a click on a life line has added for this run, or ''. */
  #added = ''
  /** Counts the runs. The reply to any but the latest is dropped. */
  #turn = 0

  /** @param {Setup} setup @param {boolean} [predict] */
  constructor(setup, predict) {
    this.#setup = setup
    this.#player.onmove = () => { if (this.#quiz) this.#draw() }
    this.#player.onpick = spot => offerFaults(spot,
      step => this.#run({...this.#typed(), to: ''}, {fault: {at: spot.at, step}}),
      () => this.#run({...this.#typed(), from: `${spot.at / 1e9}s`, to: '', at: String(spot.at / 1e9)}, {play: true}))
    this.#draw()
    if (toAddress(setup) === toAddress(fromAddress(''))) queueMicrotask(() => this.#show(setup, contents.welcome)) // once it is in the document
    else this.#run(setup, {predict, preview: !predict})
  }

  /** @param {string} name */
  #field(name) { return /** @type {HTMLInputElement} */ (this.element.querySelector(`[name=${name}]`)) }

  /** The setup as it stands in the form. @returns {Setup} */
  #typed() {
    const text = this.#field('text').value
    const edit = text === (this.#reply.text ?? '') ? {} : {text: text || '\n', name: fileName(this.#setup.name), from: '', to: ''}
    const seed = this.#field('seed').value.trim(), window = seed === this.#setup.seed ? {} : {from: '', to: ''}
    return {...this.#setup, ...edit, ...window, seed, bug: this.#field('bug').value, at: ''}
  }

  /** @param {Setup} setup */
  #fill({name, seed, bug, text}) {
    for (const [field, value] of Object.entries({name: text ? '' : name, seed, bug})) this.#field(field).value = value
  }

  /** Computes a run. It returns nothing if the reader has started another one meanwhile, or has left.
   * @param {Setup} setup @param {string} busy @param {{fault?: import('./simulator.js').Fault, preview?: boolean}} [how] */
  async #compute(setup, busy, how) {
    const turn = ++this.#turn, known = !setup.bug || contents.bugs.some(bug => bug.Name === setup.bug)
    this.#player.pause()
    this.#busy = busy
    this.#draw()
    /** @type {import('./simulator.js').Reply} */
    const reply = await (known ? simulate({...setup, ...how}) : {text: setup.text, error: `The bug “${setup.bug}” cannot be switched on in a browser.`})
    if (turn === this.#turn && this.element.isConnected) return reply
  }

  /** With preview, the beginning of a long run is shown while all of it is computed.
   * @param {Setup} setup @param {{fault?: import('./simulator.js').Fault, predict?: boolean, play?: boolean, preview?: boolean}} [how] */
  async #run(setup, {fault, predict, play, preview} = {}) {
    this.#fill(setup)
    let reply = await this.#compute(setup, 'Running…', {fault, preview})
    if (reply?.partial) {
      this.#show(setup, reply)
      reply = await this.#compute(setup, 'This is the beginning. Running the rest…')
    }
    if (!reply) return
    const before = this.#field('text').value.split('\n'), added = fault && reply.text?.split('\n').find((line, i) => line !== before[i])
    if (fault && reply.text) setup = {...setup, text: reply.text, name: fileName(setup.name)}
    this.#show(setup, reply)
    if (!reply.view) return
    if (predict) {
      this.#quiz = new Quiz(questionsAbout(reply.view.events, reply.rule ?? ''), this.#player)
      this.#player.hideEnding()
    }
    if (fault || predict || play || setup.at) this.#player.seek(fault?.at ?? (Math.round(Number(setup.at) * 1e9) || 0))
    if (fault || predict || play) this.#player.play()
    this.#added = added ?? ''
    if (added) this.#reveal(added)
    this.#draw()
  }

  /** @param {Setup} setup @param {import('./simulator.js').Reply} reply */
  #show(setup, reply) {
    [this.#setup, this.#reply, this.#busy, this.#added, this.#quiz] = [setup, reply, '', '', undefined]
    this.#draw()
    this.#fill(setup)
    this.#field('text').value = reply.text ?? setup.text
    if (reply.view) this.#player.load(reply.view)
    this.onrun(toAddress(setup))
  }

  /** Scrolls the editor to a text. @param {string} text */
  #reveal(text) {
    const editor = this.#field('text'), before = editor.value.slice(0, editor.value.lastIndexOf(text))
    editor.scrollTop = editor.scrollHeight * before.split('\n').length / editor.value.split('\n').length - editor.clientHeight / 2
  }

  /** Plays one seed after the other until a rule breaks. @param {Setup} first */
  async #search(first) {
    for (let n = 1; n <= searchLength; n++) {
      const setup = {...first, seed: String(n), from: '', to: ''}
      const reply = await this.#compute(setup, `Trying seed ${n} of ${searchLength} of ${setup.name}…`)
      if (!reply) return
      if (reply.rule || !reply.view) return this.#show(setup, reply)
      if (n === searchLength) this.#show(setup, {...reply, error: `No rule broke with the seeds 1 to ${n}. In a terminal, sim search tries more.`})
    }
  }

  /** Searches the bug's own scenario if it has one, or else random ones. @param {import('./contents.js').Bug} bug */
  #catch(bug) {
    const aimed = 'random-' + (bug.Scope === 'disk' ? 'raft' : bug.Scope)
    const random = contents.scenarios.includes(aimed) ? aimed : 'random'
    this.#search({...this.#typed(), text: bug.Story, name: bug.Story ? bug.Name + '.txt' : random})
  }

  #stop() {
    stop()
    this.#turn++
    this.#busy = ''
    this.#draw()
  }

  #playOn() {
    this.#field('text').value = this.#field('text').value.replace(/^(?=[a-z])/m, `overlook ${expectation}\n`)
    this.#run({...this.#typed(), at: String(this.#player.now / 1e9)}, {play: true})
  }

  #choices() {
    const run = (/** @type {Event} */ event) => { event.preventDefault(); this.#run(this.#typed(), {play: true}) }
    const reseed = () => this.#run({...this.#typed(), seed: String((parseInt(this.#setup.seed) || 0) + 1), from: '', to: ''})
    const choose = () => this.#run({...this.#typed(), name: this.#field('name').value, text: '', from: '', to: ''})
    return html`<form class="choices" @submit=${run}>
      <label>Scenario <select name="name" @change=${choose}><option value="" hidden>${this.#setup.name}</option>
        ${contents.scenarios.map(name => html`<option value=${name}>${name}</option>`)}</select></label>
      <label>Seed <input name="seed" inputmode="numeric" size="4" autocomplete="off"></label>
      <button type="button" @click=${reseed}>Next seed</button>
      <label>Planted bug <select name="bug" @change=${() => this.#run(this.#typed())}><option value="">none</option>
        ${[...Map.groupBy(contents.bugs, bug => bug.Scope)].map(([scope, bugs]) => html`
          <optgroup label=${scope}>${bugs.map(bug => html`<option value=${bug.Name}>${bug.Name}</option>`)}</optgroup>`)}</select></label>
      <span><button class="main">Run</button>
        <button type="button" @click=${() => this.#run(this.#typed(), {predict: true})}>Predict, then run</button></span>
    </form>`
  }

  #editor() {
    const key = (/** @type {KeyboardEvent} */ event) => { if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) this.#run(this.#typed()) }
    return html`<div class="editor">
      <textarea name="text" aria-label="Text of the scenario" wrap="off" spellcheck="false" autocapitalize="off" ?readonly=${this.#busy} @keydown=${key}></textarea>
      <details><summary>All steps <small>· Ctrl+Enter runs the text</small></summary><pre tabindex="0">${contents.steps}</pre></details>
    </div>`
  }

  #draw() {
    const {view, trace, title, partial} = this.#reply, {from, to} = this.#setup, secret = this.#quiz && !this.#player.ended
    const bug = contents.bugs.find(bug => bug.Name === this.#setup.bug)
    const link = (/** @type {{target: HTMLAnchorElement}} */ {target}) => {
      target.href = toAddress({...this.#setup, at: this.#player.ended ? '' : (this.#player.now / 1e9).toFixed(9)})
    }
    this.#stage.hidden = !view
    this.#stage.inert = Boolean(this.#busy) && !partial
    render(html`${this.#choices()}
      ${bug ? html`<div class="bug">${bugReport(bug)}<button @click=${() => this.#catch(bug)}>Find a run that catches it</button></div>` : ''}
      <div class="result">
        <p class="title" ?hidden=${!title}>${title}</p>
        <p class="verdict" role="status" ?hidden=${secret && !this.#busy}>${this.#busy ? html`${this.#busy} <button ?hidden=${!view} @click=${() => this.#stop()}>Stop</button>`
          : verdict(this.#reply, () => this.#playOn())}</p>
        ${this.#quiz?.template(() => this.#draw())}
        <p class="hint" ?hidden=${!view}><span>${this.#added ? html`The scenario has a new line: <code>${this.#added}</code>`
          : 'Click on a life line to crash, isolate or pause its host at that moment.'}</span>
          <button ?hidden=${!from && !to} @click=${() => this.#run({...this.#typed(), from: '', to: ''})}>Draw the whole run</button>
          <a href=${toAddress(this.#setup)} @pointerdown=${link} @focus=${link}>Link to this moment</a></p>
        ${this.#stage}
        <details ?hidden=${!view || partial || secret}><summary>The trace of <code>${toCommand(this.#setup)}</code></summary><pre tabindex="0">${trace}</pre></details>
      </div>
      ${this.#editor()}`, this.element)
  }
}
