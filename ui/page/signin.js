// The sign-in dialog, which prompts for a token.

import {html} from './vendor/lit-html.js'
import {read} from './api.js'
import {isUnknownToken} from './acl.js'
import {close, showForm} from './dialog.js'
import {useToken} from './token.js'
import {v1} from './url.js'

export const signIn = () => showForm({
  title: 'Sign in', button: 'Use this token',
  fields: html`<label>Secret ID<input name="secret" type="password" required autofocus autocomplete="off" pattern="\\s*[!-~]+\\s*"></label>
    <label class="check"><input name="keep" type="checkbox"> Stay signed in after this tab is closed</label>`,
  async action(formData) {
    const token = String(formData.get('secret')).trim()
    await read(v1`acl/explain`, token).catch(error => {
      throw isUnknownToken(error.message) ? new Error('No token has this secret. Enter the SecretID, not the AccessorID.') : error
    })
    close()
    useToken(token, formData.has('keep'))
  },
})
