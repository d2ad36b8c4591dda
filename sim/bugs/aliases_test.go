package bugs

import "testing"

func TestReleasedNameSelectsRenamedBug(t *testing.T) {
	all, err := All()
	if err != nil {
		t.Fatal(err)
	}
	got := selectBugs(all, "takes-a-part-twice")
	if len(got) != 1 || got[0].Name != "snapshot-chunk-written-twice" {
		t.Fatalf("-only selects %v, want snapshot-chunk-written-twice", got)
	}
	want := `planted("snapshot-chunk-written-twice") || planted("takes-a-part-twice")`
	if expr := got[0].enabledExpr(); expr != want {
		t.Errorf("the bug is enabled by %s, want %s", expr, want)
	}
}
