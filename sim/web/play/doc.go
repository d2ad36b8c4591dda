// Package play handles requests from the simulator's web page. [Run] runs a scenario,
// with an extra fault if the reader has clicked on a lifeline, and returns the trace
// and the diagram. The package does not depend on a browser, so ordinary tests cover
// it. It is exported only for the project's own commands, so users should not import
// it.
package play
