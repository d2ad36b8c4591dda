package trust

// Foreign reports whether the caller has proved only that it is a server of another
// datacenter: by its certificate, or by a key that only the WAN pool has.
func (c Caller) Foreign() bool {
	if c.anyServer {
		return c.serverName != nil
	}
	return c.wanKey && !c.lanKey
}
