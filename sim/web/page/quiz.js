// Pauses the player at each question until the reader answers it.

import {html} from '../../../ui/page/vendor/lit-html.js'

export class Quiz {
  /** @type {string[]} */
  #guesses = []

  /** @param {import('./questions.js').Question[]} questions @param {import('../../story/player.js').Player} player */
  constructor(questions, player) {
    this.questions = questions
    this.player = player
    player.limit = questions[0]?.askAfter ?? Infinity
  }

  /** @param {string} guess */
  #answer(guess) {
    this.player.limit = this.questions[this.#guesses.push(guess)]?.askAfter ?? Infinity
    this.player.focus()
    this.player.play()
  }

  /** Renders the outcome of the last guess, once the run has reached it, and the current question.
   * @param {() => void} redraw */
  template(redraw) {
    const n = this.#guesses.length, last = this.questions[n - 1], next = this.questions[n], guess = this.#guesses[n - 1]
    let outcome = html`The run pauses at points where you can predict what happens next.`
    if (last) outcome = html`Your prediction: ${guess}.`
    if (last?.revealAfter <= this.player.count) {
      outcome = html`${outcome} ${guess === last.answer ? html`<b class="good">Correct.</b>` : html`<b class="bad">Not in this run.</b>`} ${last.explanation}`
    }
    return html`<div class="quiz" role="status"><p>${outcome}</p>${next?.askAfter === this.player.count ? html`<p class="question"><b>${next.text}</b>
      ${next.choices.map(choice => html`<button @click=${() => { this.#answer(choice); redraw() }}>${choice}</button>`)}</p>` : ''}</div>`
  }
}
