package collect

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"quorate/internal/input/edited"
	"quorate/internal/secret"
)

var (
	secretKey = regexp.MustCompile(`passw|passphrase|secret|token|credential`)
	// inURL matches the user information of a URL, such as http://user:password@proxy (RFC 3986, 3.2.1).
	inURL = regexp.MustCompile(`(://)[^/\s@"']+@`)
	// privateKey is a key in PEM (RFC 7468, 2).
	privateKey = regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)`)
)

// secrets are the texts that must not be shown.
type secrets struct{ texts []string }

func newSecrets(texts []string) *secrets { return &secrets{slices.Clone(texts)} }

// redactConfig returns a configuration file without its secrets, and without comments, which may contain old
// secrets. It remembers the secrets that it removes.
func (s *secrets) redactConfig(file []byte) ([]byte, error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(edited.Text(file), &doc); err != nil {
		return nil, err
	}
	if doc.Kind == 0 {
		return nil, nil // the file contains only comments
	}
	s.redactNode(&doc, false)
	return yaml.Marshal(&doc)
}

// redactNode redacts values whose key, or a parent key, names a secret. The path of a secret file is not a secret.
func (s *secrets) redactNode(n *yaml.Node, isSecret bool) {
	n.HeadComment = ""
	n.LineComment = ""
	n.FootComment = ""
	if n.Kind == yaml.ScalarNode && isSecret && n.Value != "" {
		s.texts = append(s.texts, n.Value)
		n.Value = secret.Hidden
		n.Tag = "!!str"
		n.Style = 0
	}
	for i, c := range n.Content {
		below := isSecret
		if n.Kind == yaml.MappingNode {
			key := strings.ToLower(n.Content[i&^1].Value)
			below = i%2 == 1 && (isSecret || secretKey.MatchString(key) && !strings.HasSuffix(key, "file"))
		}
		s.redactNode(c, below)
	}
}

// replacer returns a function that redacts all secrets in a text.
func (s *secrets) replacer() func(string) string {
	known := secret.Remover(s.texts)
	return func(text string) string {
		return privateKey.ReplaceAllString(inURL.ReplaceAllString(known.Replace(text), "${1}"+secret.Hidden+"@"), secret.Hidden)
	}
}
