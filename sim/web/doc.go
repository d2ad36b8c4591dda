// Package web puts the simulator and the book into a browser.
//
//	go run ./cmd/sim web           serves the site
//	go run ./cmd/sim web -o DIR    writes it for any static host
//
// The site is files only. The browser runs the simulator itself, compiled to
// WebAssembly with all planted bugs in it, each switched off. A file of the
// repository has the same path in the site, so imports and links work in both.
//
// A link asks for its run twice: for a preview of bounded length, and then for all
// of it. So the wait for the first picture does not grow with the run.
//
//	page/app.js         shows what the address names: an experiment, or a page of the book
//	page/setup.js       a run as an address, and as a command line
//	page/experiment.js  the editor and the choices around ../story/player.js
//	page/faults.js      the menu on a life line
//	page/verdict.js     how a run ended
//	page/questions.js   what the reader is asked to predict; page/quiz.js asks it
//	page/book.js        renders Markdown, and turns its runs into experiments
//	page/simulator.js   sends a request to page/worker.js, which starts the program
//	wasm                the program: one request, one reply
//	play                what the program does, in plain Go
//
// ui/test/simulator.test.js tests the site in Chromium.
package web
