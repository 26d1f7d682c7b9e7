package api_test

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/stretchr/testify/require"
)

// A checker validates responses against openapi.yaml. It also rejects keys that the document lacks.
type checker struct {
	t      *testing.T
	ctx    context.Context
	doc    *openapi3.T
	routes http.ServeMux   // maps a URL to its route
	well   map[string]bool // routes that have returned a success
}

func newChecker(t *testing.T) *checker {
	doc, err := openapi3.NewLoader().LoadFromFile("openapi.yaml")
	require.NoError(t, err)
	require.NoError(t, doc.Validate(t.Context()))
	c := &checker{t: t, ctx: t.Context(), doc: doc, well: map[string]bool{}}
	for _, s := range doc.Components.Schemas {
		s.Value.AdditionalProperties.Has = new(false)
	}
	for path, item := range doc.Paths.Map() {
		for method := range item.Operations() {
			c.routes.Handle(method+" "+path, http.NotFoundHandler())
			c.well[method+" "+path] = false
		}
	}
	return c
}

func fits(s *openapi3.SchemaRef, data []byte) error {
	var v any
	if err := json.Unmarshal(data, &v); err != nil {
		return err
	}
	return s.Value.VisitJSON(v, openapi3.EnableJSONSchema2020(), openapi3.EnableFormatValidation(), openapi3.MultiErrors())
}

// open sends a request such as "GET /v1/status" and returns the response with its documented media
// type. An empty body is replaced by the document's example.
func (c *checker) open(socket, line, body string, header http.Header) (*http.Response, *openapi3.MediaType) {
	c.t.Helper()
	method, target, _ := strings.Cut(line, " ")
	u, err := url.Parse("http://localhost" + target)
	require.NoError(c.t, err)
	_, pattern := c.routes.Handler(&http.Request{Method: method, URL: u})
	require.NotEmpty(c.t, pattern, line)
	op := c.doc.Paths.Value(strings.TrimPrefix(pattern, method+" ")).GetOperation(method)
	for name := range u.Query() {
		require.NotNil(c.t, op.Parameters.GetByInAndName("query", name), "%s: parameter %s", line, name)
	}
	if op.RequestBody != nil {
		if m := op.RequestBody.Value.Content["application/json"]; m != nil {
			if body == "" {
				example, err := json.Marshal(m.Example)
				require.NoError(c.t, err)
				body = string(example)
			}
			require.NoError(c.t, fits(m.Schema, []byte(body)), line)
		}
	}
	req, err := http.NewRequestWithContext(c.ctx, method, u.String(), strings.NewReader(body))
	require.NoError(c.t, err)
	for name, values := range header {
		require.NotNil(c.t, op.Parameters.GetByInAndName("header", name), "%s: header %s", line, name)
		req.Header.Set(name, values[0])
	}
	resp, err := bare(socket).Do(req)
	require.NoError(c.t, err)
	c.t.Cleanup(func() { resp.Body.Close() })
	told := op.Responses.Status(resp.StatusCode)
	if told == nil {
		told = op.Responses.Default()
	}
	m := told.Value.Content[resp.Header.Get("Content-Type")]
	require.NotNil(c.t, m, "%s: %s as %s", line, resp.Status, resp.Header.Get("Content-Type"))
	c.well[pattern] = c.well[pattern] || resp.StatusCode == http.StatusOK
	return resp, m
}

// ask sends a request and validates the response, whether it is a success or a problem.
func (c *checker) ask(socket, line, body string) (status int, answer []byte) {
	c.t.Helper()
	resp, m := c.open(socket, line, body, nil)
	answer, err := io.ReadAll(resp.Body)
	require.NoError(c.t, err)
	if strings.HasSuffix(resp.Header.Get("Content-Type"), "json") {
		if err := fits(m.Schema, answer); err != nil {
			c.t.Errorf("%s is not as openapi.yaml says: %v\n%s", line, err, answer)
		}
	}
	return resp.StatusCode, answer
}

// must is like ask, and requires a success.
func (c *checker) must(socket, line, body string) {
	c.t.Helper()
	if status, answer := c.ask(socket, line, body); status != http.StatusOK {
		c.t.Errorf("%s: %d %s", line, status, answer)
	}
}

// stream checks the first n events, and returns the name and id of each.
func (c *checker) stream(socket, line string, header http.Header, n int) (out []string) {
	c.t.Helper()
	resp, m := c.open(socket, line, "", header)
	defer resp.Body.Close()
	events, _ := m.Extensions["x-events"].(map[string]any)
	name, id := "message", ""
	for lines := bufio.NewReader(resp.Body); len(out) < n; {
		text, err := lines.ReadString('\n')
		require.NoError(c.t, err, line)
		switch field, value, _ := strings.Cut(strings.TrimSpace(text), ": "); field {
		case "event":
			name = value
		case "id":
			id = " " + value
		case "data":
			require.Contains(c.t, events, name)
			schema := c.doc.Components.Schemas[path.Base(events[name].(map[string]any)["$ref"].(string))]
			require.NoError(c.t, fits(schema, []byte(value)), value)
			out, name, id = append(out, name+id), "message", ""
		}
	}
	return out
}

func TestOpenAPIRejectsUndocumentedResponses(t *testing.T) {
	course := newChecker(t).doc.Components.Schemas["Course"]
	const good = `{"schema": "starling.course/v1", "time": "2026-06-03T12:00:00Z", "told_by": "r01", "rollout": 1, "in_use": false, "stages": [],
		"metrics": [{"name": "x", "limit_permille": 1, "holds": false}]}`
	require.NoError(t, fits(course, []byte(good)))
	for name, change := range map[string][2]string{
		"a further key":       {`"in_use"`, `"more": 1, "in_use"`},
		"a further key below": {`"holds"`, `"more": 1, "holds"`},
		"a missing key":       {`"rollout": 1,`, ``},
		"another type":        {`"rollout": 1`, `"rollout": "1"`},
		"null for a list":     {`"stages": []`, `"stages": null`},
		"no time":             {`2026-06-03T`, `noon `},
	} {
		require.Error(t, fits(course, []byte(strings.Replace(good, change[0], change[1], 1))), name)
	}
}
