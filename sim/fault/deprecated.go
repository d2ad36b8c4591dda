package fault

// CallOff is the former name of [Ledger.Cancel].
//
// Deprecated: Use [Ledger.Cancel].
func (l *Ledger) CallOff(n int) { l.Cancel(n) }
