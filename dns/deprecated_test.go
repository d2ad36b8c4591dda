package dns

import "testing"

func TestReleasedNameOfMaxAddressesStillLimits(t *testing.T) {
	for want, i := range []Instances{{}, {MostAddresses: 1}, {MaxAddresses: 2, MostAddresses: 1}} {
		if got := i.maxAddresses(); got != want {
			t.Errorf("%+v: the limit is %d, want %d", i, got, want)
		}
	}
}
