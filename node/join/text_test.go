package join

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

func TestAnInviteIsALineOfText(t *testing.T) {
	i := invite(t, 6, time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC))
	i.Role, i.NoVote, i.Profile = member.Base, true, "mesh"
	line, err := i.Text()
	require.NoError(t, err)
	require.Regexp(t, `^starling[0-9a-z]+$`, line)
	require.Less(t, len(line), 300)
	wrapped := line[:80] + "\r\n" + line[80:160] + "\r\n  " + line[160:]
	for name, text := range map[string]string{
		"as it is":              line,
		"a line end":            line + "\n",
		"wrapped":               wrapped,
		"quoted in a mail":      "> " + strings.ReplaceAll(wrapped, "\n", "\n> "),
		"in quotes":             "“" + line + "”",
		"in groups":             line[:40] + " " + line[40:60] + "-" + line[60:],
		"in capitals":           strings.ToUpper(line),
		"typed with o, i and l": strings.NewReplacer("0", "o", "1", "l").Replace(line),
		"with a mark":           "\ufeff" + line,
		"with zero-width space": line[:50] + "\u200b" + line[50:],
		"the whole command":     "sudo starling join " + line + " --service",
		"a sentence around it":  "Here it is, starling people: " + line + ". Have fun!",
		"a greeting behind it":  line + "\nHave fun with starling!",
		"sent again":            "starling says: " + line[:90] + "\nSorry, all of it:\n" + line,
		"in a fence":            "```\n" + line + "\n```",
		"from Windows":          "\xff\xfe" + strings.Join(strings.Split(line, ""), "\x00") + "\x00",
	} {
		t.Run(name, func(t *testing.T) {
			back, err := Parse([]byte(text))
			require.NoError(t, err)
			require.Equal(t, i, back)
		})
	}
	for name, c := range map[string]struct{ text, want string }{
		"cut off":                    {line[:100], "it has 92 of"},
		"hardly there":               {line[:12], "truncated after 4 characters"},
		"mistyped":                   {line[:100] + swap(line[100]) + line[101:], "a character is wrong"},
		"swapped":                    {line[:60] + swapped(line[60:]), "mistyped"},
		"no letter":                  {line[:100] + "u" + line[101:], "an invalid character"},
		"half a file":                {string(i.Encode()[:200]), "is truncated after 200 bytes"},
		"half a file and a line end": {string(i.Encode()[:200]) + "\n", "is truncated after 201 bytes"},
		"no JSON":                    {`{"format": 1, id}`, "cannot be parsed"},
		"nothing":                    {"\ufeff\r\n", "invite is empty"},
		"another text":               {"hello", "neither an invite file nor a line that starts with starling"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Parse([]byte(c.text))
			require.ErrorIs(t, err, ErrInvite)
			require.ErrorContains(t, err, c.want)
		})
	}
}

// swap returns a letter other than b.
func swap(b byte) string {
	if b == 'a' {
		return "b"
	}
	return "a"
}

// swapped swaps the first two letters that differ.
func swapped(s string) string {
	for i := 1; ; i++ {
		if s[i] != s[i-1] {
			return s[:i-1] + string(s[i]) + string(s[i-1]) + s[i+1:]
		}
	}
}

func TestInviteFileIsReadInCommonEncodings(t *testing.T) {
	i := invite(t, 1, time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC))
	file := string(i.Encode())
	line, err := i.Text()
	require.NoError(t, err)
	for name, text := range map[string]string{
		"Notepad": "\ufeff" + strings.ReplaceAll(file, "\n", "\r\n"), "a chat": "```json\n" + file + "```", "a web page": strings.ReplaceAll(file, "  ", "\u00a0 "),
		"a mail that quotes": "On Monday Ann wrote:\n> " + strings.ReplaceAll(file, "\n", "\n> "), "round quotes": "Here:\n" + strings.ReplaceAll(file, `"`, "”") + "Bye!",
		"UTF-16": "\xff\xfe" + strings.Join(strings.Split(file, ""), "\x00") + "\x00", "words around it": "The invite {for you}: " + line + " {bye}",
	} {
		back, err := Parse([]byte(text))
		require.NoError(t, err, name)
		require.Equal(t, i, back)
	}
}
