package fault

// CallOff is the former name of [Ledger.Cancel].
//
// Deprecated: Use [Ledger.Cancel].
func (l *Ledger) CallOff(n int) { l.Cancel(n) }

// LeastBandwidth is the former name of [MinBandwidth].
//
// Deprecated: Use [MinBandwidth].
const LeastBandwidth = MinBandwidth

// Ask is the former name of [Ledger.Expect].
//
// Deprecated: Use [Ledger.Expect].
func (l *Ledger) Ask(k Kind) { l.Expect(k) }
