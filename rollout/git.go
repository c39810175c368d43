package rollout

import (
	"context"
	"net/url"
	"regexp"

	"github.com/binnacle-project/binnacle"
)

// SetGit marks group g as managed in git at a web address: it then takes pushes
// and refuses edits. An empty address removes the mark. It returns the one before.
func (s *Service) SetGit(ctx context.Context, g binnacle.Group, address string) (before string, err error) {
	if err := s.CheckGroup(g); err != nil {
		return "", err
	}
	if err := checkLink(address); err != nil {
		return "", err
	}
	s.changes.Lock()
	defer s.changes.Unlock()
	err = s.commit(ctx, "group "+string(g), func(c *change) error {
		c.editGroup(g, func(group *groupRecord) { before, group.Git = group.Git, address })
		return nil
	})
	return before, err
}

// commitName takes hashes, tags and what git describe prints.
var commitName = regexp.MustCompile(`^[\w.+/@-]{0,128}$`)

func checkCommit(commit, address string) error {
	switch {
	case !commitName.MatchString(commit):
		return invalid("a commit is a hash or a tag of at most 128 characters, without spaces")
	case commit == "" && address != "":
		return invalid("the address of a commit needs the commit itself, too")
	}
	return checkLink(address)
}

// checkLink takes nothing, or what the page can link to. The error does not quote
// the address: that of a repository often holds a token.
func checkLink(address string) error {
	u, err := url.Parse(address)
	if address == "" || err == nil && len(address) <= 2048 && (u.Scheme == "https" || u.Scheme == "http") && u.Host != "" && u.User == nil {
		return nil
	}
	return invalid("want a web address such as https://git.example.com/team/gateway, without a user name or a password")
}
