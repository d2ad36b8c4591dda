//go:build js

// Command wasm runs the simulator in a browser. It reads a JSON request from the global
// variable "request", writes a JSON reply to "reply", and exits. The page restarts it
// for each run, because planted bugs are enabled at startup.
package main

import (
	"encoding/json"
	"runtime/debug"
	"syscall/js"

	"praetor/sim/web/play"
)

func main() {
	debug.SetGCPercent(400)
	var q play.Request
	var r play.Reply
	if err := json.Unmarshal([]byte(js.Global().Get("request").String()), &q); err != nil {
		r.Error = err.Error()
	} else {
		r = play.Run(q)
	}
	b, err := json.Marshal(r)
	if err != nil {
		panic(err) // a reply contains only numbers and strings
	}
	js.Global().Set("reply", string(b))
}
