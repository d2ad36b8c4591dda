package history

// Told is the former name of [Op.RevealsIndex].
//
// Deprecated: Use [Op.RevealsIndex].
func (o *Op) Told() bool { return o.RevealsIndex() }
