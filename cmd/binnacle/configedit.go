package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

func newConfigPatch(conn *connection) *cobra.Command {
	var edit editFlags
	cmd := &cobra.Command{
		Use: "patch FILE", Short: "Change the current revision with a JSON patch", Args: exactArgs(1),
		Long: `FILE ("-" for standard input) holds a JSON Merge Patch (RFC 7396), which is an object, or a
JSON Patch (RFC 6902), which is an array. Lines that the patch does not touch stay as they were.`,
		Example: `  echo '{"timeout": "5s"}' | binnacle config patch - --rollout steps`,
		RunE: func(cmd *cobra.Command, args []string) error {
			patch, err := readFile(cmd.InOrStdin(), args[0])
			if err != nil {
				return err
			}
			return edit.run(cmd, conn, func(ctx context.Context, c *api.Client, o api.EditOptions) (api.Edited, error) {
				return c.PatchConfig(ctx, edit.group, patch, o)
			})
		},
	}
	cmd.Flags().StringVar(&edit.IfMatch, "if-match", "", "fail unless this `REVISION` is still the current one")
	return edit.register(cmd)
}

func newConfigEdit(conn *connection) *cobra.Command {
	var edit editFlags
	return edit.register(&cobra.Command{
		Use: "edit [SOURCE]", Short: "Change the current revision in your editor", Args: maxArgs(1),
		Long: `Edit opens the current revision in $VISUAL or $EDITOR, and stores the result as a new revision. If the
result is invalid, it lists the errors and offers to open the editor again. A revision that somebody
else made meanwhile is merged into your draft, which needs git. A draft that is not stored stays in a
file.

For a flexible configuration SOURCE names the file to edit, such as settings/service.json.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := conn.client()
			if err != nil {
				return err
			}
			s := &editSession{cmd: cmd, client: c, flags: &edit, source: cmp.Or(args...), answers: bufio.NewReader(cmd.InOrStdin())}
			edited, err := s.run()
			if err != nil {
				return err
			}
			return edit.report(cmd, conn, c, edited)
		},
	})
}

// editSession is one run of config edit.
type editSession struct {
	cmd     *cobra.Command
	client  *api.Client
	flags   *editFlags
	answers *bufio.Reader
	source  string // the file of a flexible configuration that is edited
	draft   string // the path of the file in the editor

	// What the draft builds on:
	revision api.Revision
	sources  api.Sources
	base     []byte
}

func (s *editSession) run() (edited api.Edited, err error) {
	if err := s.load(); err != nil {
		return edited, err
	}
	dir, err := os.MkdirTemp("", "binnacle-edit-") // for this user alone
	if err != nil {
		return edited, err
	}
	s.draft = filepath.Join(dir, path.Base(cmp.Or(s.source, "krakend."+cmp.Or(s.revision.Source, "json"))))
	defer func() {
		text, unread := textfile.ReadFile(s.draft, krakendfile.MaxBytes)
		isEdited := !errors.Is(unread, fs.ErrNotExist) && !bytes.Equal(text, s.base)
		if isEdited && (err != nil || s.flags.DryRun) {
			printf(s.cmd.ErrOrStderr(), "your draft is kept in %s\n", s.draft)
		} else {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	if err := os.WriteFile(s.draft, s.base, 0o600); err != nil {
		return edited, err
	}
	for {
		if err := s.openEditor(); err != nil {
			return edited, err
		}
		edited, err = s.save()
		p, refused := errors.AsType[*api.Problem](err)
		if !refused || p.Status != http.StatusUnprocessableEntity && p.Status != http.StatusRequestEntityTooLarge {
			return edited, err
		}
		printProblem(s.cmd.ErrOrStderr(), p)
		if !s.confirm("Edit again? [Y/n] ") {
			return edited, &api.Problem{Status: p.Status, Detail: "nothing was stored"}
		}
	}
}

// load reads the current revision.
func (s *editSession) load() error {
	ctx, cancel := context.WithTimeout(s.cmd.Context(), callTimeout)
	defer cancel()
	g, err := findGroup(ctx, s.client, s.flags.group)
	if err != nil {
		return err
	}
	if g.Git != "" {
		return &api.Problem{Status: http.StatusConflict, Detail: fmt.Sprintf("group %s is managed in git: change it at %s", g.Name, g.Git)}
	}
	if s.base, _, err = s.client.GroupConfig(ctx, g.Name, g.Current); err != nil {
		return err
	}
	if s.revision, err = s.client.Revision(ctx, g.Name, g.Current); err != nil || s.revision.Source != api.SourceTemplate && s.source == "" {
		return err
	}
	if s.sources, err = s.client.Sources(ctx, g.Name, g.Current); err != nil {
		return err
	}
	text, ok := s.sources.Files[s.source]
	if !ok {
		names := strings.Join(slices.Sorted(maps.Keys(s.sources.Files)), ", ")
		return usageError{fmt.Errorf("revision %d was rendered from templates: specify one of %s", g.Current, binnacle.Line(names))}
	}
	s.base = []byte(text)
	return nil
}

// openEditor runs the editor by the shell, as git does: it may have arguments.
func (s *editSession) openEditor() error {
	editor := cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR"), "vi")
	cmd := exec.Command("sh", "-c", editor+` "$@"`, editor, s.draft)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("run the editor %q: %w", editor, err)
	}
	return nil
}

// save sends the draft. It merges the revisions of others into it until it fits.
func (s *editSession) save() (api.Edited, error) {
	for {
		text, err := readFile(nil, s.draft)
		if err != nil {
			return api.Edited{}, err
		}
		if bytes.Equal(text, s.base) { // leaving the editor must not start a rollout
			return api.Edited{Revision: s.revision, Unchanged: true}, nil
		}
		if before, _, found := bytes.Cut(text, []byte("<<<<<<< "+draftLabel)); found {
			return api.Edited{}, &api.Problem{Status: http.StatusUnprocessableEntity, Detail: fmt.Sprintf(
				"line %d: revision %d changed the same lines; resolve the conflict between the markers <<<<<<< and >>>>>>>", bytes.Count(before, []byte("\n"))+1, s.revision.Number)}
		}
		edited, err := s.flags.submit(s.cmd, s.client, func(ctx context.Context, c *api.Client, o api.EditOptions) (api.Edited, error) {
			o.IfMatch = api.RevisionETag(s.revision.Number)
			if s.source == "" {
				return c.PutConfig(ctx, s.flags.group, text, o)
			}
			s.sources.Files[s.source] = string(text)
			return c.PutSources(ctx, s.flags.group, s.sources, o)
		})
		if p, ok := errors.AsType[*api.Problem](err); !ok || p.Status != http.StatusPreconditionFailed {
			return edited, err
		}
		if err := s.merge(); err != nil {
			return edited, err
		}
	}
}

// draftLabel names the user's side of a conflict.
const draftLabel = "your draft"

// merge brings the changes of the current revision into the draft. Conflicts are
// marked in it.
func (s *editSession) merge() error {
	old, was := s.base, s.revision.Number
	if err := s.load(); err != nil {
		return err
	}
	if s.revision.Number == was {
		return errors.New("the current revision has changed, but this manager does not show the new one yet")
	}
	printf(s.cmd.ErrOrStderr(), "merging revision %d by %s into your draft: %s\n", s.revision.Number, s.revision.Author, s.revision.Message)
	base, theirs := s.draft+".base", s.draft+".theirs"
	if err := errors.Join(os.WriteFile(base, old, 0o600), os.WriteFile(theirs, s.base, 0o600)); err != nil {
		return err
	}
	git := exec.CommandContext(s.cmd.Context(), "git", "merge-file", "-L", draftLabel, "-L", "revision "+was.String(), "-L", "revision "+s.revision.Number.String(), s.draft, base, theirs)
	err := git.Run()
	if conflicts := git.ProcessState.ExitCode(); conflicts < 0 || conflicts > 127 {
		return fmt.Errorf("merge with git merge-file: %w", err)
	}
	return nil
}

// confirm asks a question whose default is yes. The end of the input and Ctrl-C are no.
func (s *editSession) confirm(question string) bool {
	fmt.Fprint(s.cmd.ErrOrStderr(), question)
	yes := make(chan bool, 1)
	go func() {
		answer, err := s.answers.ReadString('\n')
		yes <- err == nil && !strings.HasPrefix(strings.ToLower(strings.TrimSpace(answer)), "n")
	}()
	select {
	case answer := <-yes:
		return answer
	case <-s.cmd.Context().Done():
		return false
	}
}
