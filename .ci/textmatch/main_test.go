package main

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestMatchesOnMessagesAreFound(t *testing.T) {
	for body, want := range map[string]int{
		`_ = strings.HasPrefix(r.Reason, "crash loop")`:                  1,
		`_ = strings.Contains(err.Error(), ErrOld.Error())`:              1,
		`s := strings.ToLower(w.Text); _ = strings.Contains(s, "clock")`: 1,
		`_ = pattern.FindStringSubmatch(p.Next)`:                         1,
		`_ = p.Reason == "no quorum"`:                                    1,
		`switch reason { case "paused": }`:                               1,
		`_ = strings.Contains(warning, "; rarer ")`:                      1,
		`_ = strings.TrimPrefix(a.Change, "batch: ")`:                    1,
		`_ = strings.Replace(text, c.Detail, full, 1)`:                   1,
		`_ = strings.Replace(text, rollout.FinishedWords, more, 1)`:      1,
		`_ = Of(err).Next == Of(trust.ErrPassphrase).Next`:               1,
		`_ = old.Reason == now.Reason`:                                   0,
		`_ = p.Reason == ""`:                                             0,
		`_ = strings.ReplaceAll(err.Error(), "\n", "; ")`:                0,
		`_ = strings.HasPrefix(file.Name, "tmp")`:                        0,
		`_ = strings.Contains(e.Message, "tab") // external text: yaml`:  0,
	} {
		file := &fstest.MapFile{Data: []byte("package p\nfunc f() {\n" + body + "\n}\n")}
		found, err := checkTree(fstest.MapFS{"p/p.go": file, "p/p_test.go": file, legacyPackage + "/p.go": file})
		require.NoError(t, err)
		require.Len(t, found, want, body)
	}
}
