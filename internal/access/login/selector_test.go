package login

import "testing"

func TestSelectorsDistinguishMissingAndEmptyClaims(t *testing.T) {
	m := newFixedKeyMethod(t)
	const common = `{"iss":"ci","aud":"praetor","exp":2000100`
	tokens := []string{
		validClaims,
		common + `,"kubernetes.io":{"namespace":""},"groups":[]}`,
		common + `,"kubernetes.io":{"namespace":null},"groups":null}`,
		common + `}`,
	}
	for selector, want := range map[string]string{ // a letter for each token: yes, no or error
		`"ns" in value`: "yynn", `"ns" not in value`: "nnyy", `groups in list`: "yynn", `other in value`: "nnnn",
		`value is empty`: "nnyy", `value["ns"] == shop`: "ynnn", `a in list.groups`: "ynnn",
		`value.ns != ""`: "ynnn", `value.ns == ""`: "nyyy", `value.ns is empty`: "nyyy", `value.ns != root`: "yyyy",
		`value.other != root`: "eeee", `a not in list.other`: "eeee",
	} {
		got := ""
		for _, token := range tokens {
			claims, err := m.Verify(t.Context(), sign(edKey, "EdDSA", token), now)
			if err != nil {
				t.Fatal(err)
			}
			switch ok, err := MatchesSelector(m, selector, claims); {
			case err != nil:
				got += "e"
			case ok:
				got += "y"
			default:
				got += "n"
			}
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", selector, got, want)
		}
	}
}
