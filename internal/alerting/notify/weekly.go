package notify

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	netmail "net/mail"
	"strings"
	"time"

	"github.com/wneessen/go-mail"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// This file delivers the weekly message. Options.Weekly writes it.

const (
	// weeklyPrefix begins the keys of the last message of each receiver. The target's id follows.
	weeklyPrefix = "weekly-messages/"
	// weeklyLag ends the week so long before its message, so that the last exports have arrived.
	weeklyLag = 2 * time.Minute
	// weeklyPatience is how long after its time a message is still sent.
	weeklyPatience = 24 * time.Hour
	// maxWeeklyCopies bounds the attempts that may have arrived. Nobody needs to be woken by this message.
	maxWeeklyCopies = 3
	// maxWeeklyLines keeps one part of a message within the 28 KB that Teams takes.
	maxWeeklyLines = 30
	// keepWeekly is how long the record of a removed receiver is kept.
	keepWeekly = 60 * 24 * time.Hour
	// writeWeeklyWithin bounds the reads for one message.
	writeWeeklyWithin = time.Minute
)

// weeklyBackoff is the pause after an attempt that has not arrived.
var weeklyBackoff = retry.Backoff{First: time.Minute, Max: time.Hour}

// An Audience says what a weekly message may cover.
type Audience struct {
	// HasGroup is nil if it covers all groups.
	HasGroup func(binnacle.Group) bool
	// Severity is the lowest of its incidents, or "".
	Severity api.Severity
	// Zone is that of its times.
	Zone *time.Location
	// Environments and Groups have those that its filter names.
	Environments, Groups []string
}

// A weeklyRecord is the stored time up to which a receiver is owed no message.
type weeklyRecord struct {
	Until time.Time `json:"until"`
}

// A weeklyText is the content of a message that has no alerts.
type weeklyText struct {
	lines   []string
	cluster string
	// due is the time for which it is sent.
	due time.Time
}

// Audience returns that of the receiver with a name.
func (n *Notifier) Audience(receiver string) (Audience, bool) {
	for _, r := range n.listed() {
		if r.name == receiver && isChat(r.target.format) {
			return r.audience(), true
		}
	}
	return Audience{}, false
}

func (r *receiver) audience() Audience {
	a := Audience{Severity: r.filter().severity, Environments: r.filter().names.Environments.Only, Groups: r.filter().groups}
	a.Zone = cmp.Or(r.notifier.zone.Load(), time.UTC)
	if r.filter().groups != nil || r.filter().hasNames() {
		a.HasGroup = r.filter().hasGroup
	}
	if weekly := r.choices.Load().weekly; weekly != nil {
		a.Zone = weekly.zone
	}
	return a
}

// openWeekly reads the records. Any stored receiver may come to need them.
func (n *Notifier) openWeekly() (err error) {
	if n.opts.Store == nil || n.opts.WriteWeekly == nil {
		if len(n.opts.Settings.Weekly) > 0 {
			return errors.New("a weekly message needs Options.Store and Options.WriteWeekly")
		}
		return nil
	}
	// A manager that has lost the lead still has to store what it sent.
	if n.weekly, err = mirror.Open[weeklyRecord](context.Background(), n.opts.Store.Unfenced(), weeklyPrefix, n.opts.Log); err != nil {
		return fmt.Errorf("read the times of the weekly messages: %w", err)
	}
	return nil
}

// A weeklySender has the progress of one receiver's message.
type weeklySender struct {
	*receiver
	records *mirror.Map[weeklyRecord]
	// done is the record that this manager has made, even if it could not store it.
	done time.Time

	// due is the time of the message whose unsent parts follow.
	due              time.Time
	parts            []message
	failures, copies int
	next             time.Time
}

// runWeekly sends a receiver its messages until ctx ends.
func (r *receiver) runWeekly(ctx context.Context, records *mirror.Map[weeklyRecord]) {
	s := weeklySender{receiver: r, records: records}
	for {
		c, ro := r.choices.Load(), r.opts.role()
		if c.weekly != nil && ro.leads && !ro.voice.IsSilent {
			s.step(ctx, c, time.Now())
		}
		if sleep.ToTick(ctx, checkEvery) != nil {
			return
		}
	}
}

func (s *weeklySender) step(ctx context.Context, c *choices, now time.Time) {
	due := c.weekly.last(now)
	record, isKnown := s.records.All()[s.target.id()]
	switch {
	case now.Before(s.next):
	case !isKnown && s.done.IsZero(): // A new receiver gets no message for a time that has passed.
		s.finish(ctx, now)
	case record.Until.Before(s.done):
		s.finish(ctx, s.done)
	case !record.Until.Before(due), due.Before(c.weeklySince):
	case now.Sub(due) > weeklyPatience:
		s.log.Warn("a weekly message is left out, because it could not be sent within a day", "due", due)
		s.finish(ctx, due)
	default:
		s.attempt(ctx, due)
	}
}

func (s *weeklySender) attempt(ctx context.Context, due time.Time) {
	if !s.due.Equal(due) {
		*s = weeklySender{receiver: s.receiver, records: s.records, done: s.done, due: due}
	}
	err := s.write(ctx)
	for err == nil && len(s.parts) > 0 {
		err = s.deliverPart(ctx)
	}
	if err == nil {
		s.finish(ctx, due)
	} else if ctx.Err() == nil {
		s.log.Warn("could not send the weekly message; will retry", "err", err)
		s.next = time.Now().Add(weeklyBackoff.Delay(s.failures))
		s.failures++
		if refused, ok := errors.AsType[*refusal](err); ok && time.Until(s.next) < refused.retryAfter {
			s.next = time.Now().Add(refused.retryAfter)
		}
	}
}

// write makes the parts, unless an earlier attempt has left some.
func (s *weeklySender) write(ctx context.Context) error {
	if len(s.parts) > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, writeWeeklyWithin)
	defer cancel()
	lines, err := s.opts.WriteWeekly(ctx, s.audience(), s.due.Add(-weeklyLag))
	if err != nil {
		return err
	}
	s.parts = s.weeklyParts(lines, s.due)
	return nil
}

// deliverPart makes one attempt at the first part, and records its outcome as for an alert.
func (s *weeklySender) deliverPart(ctx context.Context) error {
	m := s.parts[0]
	m.now = time.Now().UTC()
	address := s.callAddress()
	err := s.send(ctx, m)
	if err != nil && ctx.Err() != nil {
		return err
	}
	s.noteCall(address, err)
	if err == nil {
		s.sent.Inc()
	}
	if errors.Is(err, errUnconfirmed) {
		s.copies++
	}
	if err == nil || s.copies == maxWeeklyCopies {
		s.parts, s.copies = s.parts[1:], 0
		return nil
	}
	return err
}

// finish records that nothing is owed up to a time.
func (s *weeklySender) finish(ctx context.Context, until time.Time) {
	s.done = until
	changes := map[string]*weeklyRecord{}
	for key, record := range s.records.All() {
		if time.Since(record.Until) > keepWeekly {
			changes[key] = nil
		}
	}
	changes[s.target.id()] = &weeklyRecord{Until: until.UTC()}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeTimeout)
	defer cancel()
	if err := s.records.Write(ctx, changes); err != nil {
		s.log.Warn("could not store the time of the weekly message; a new leader may send it again", "err", err)
		s.next = time.Now().Add(weeklyBackoff.Max)
	}
}

// weeklyParts divides some paragraphs among as few messages as the receiver takes. A paragraph has the lines of one
// service, and is divided only if it fits no message.
func (r *receiver) weeklyParts(paragraphs []string, due time.Time) (parts []message) {
	var lines []string
	var endsParagraph []bool
	for _, paragraph := range paragraphs {
		own := strings.Split(paragraph, "\n")
		lines = append(lines, own...)
		endsParagraph = append(endsParagraph, make([]bool, len(own))...)
		endsParagraph[len(lines)-1] = true
	}
	partOf := func(lines []string) message {
		return message{receiver: r.name, page: r.notifier.pageURL(), weekly: &weeklyText{lines, r.opts.Labels["cluster"], due}}
	}
	limit, isLimited := chatLimits[r.target.format]
	for len(lines) > 0 {
		n := len(lines)
		if r.target.format != formatEmail {
			n = min(n, maxWeeklyLines)
		}
		for isLimited && n > 1 && !limit.fits(partOf(lines[:n])) {
			n--
		}
		for whole := n; whole > 0; whole-- {
			if endsParagraph[whole-1] {
				n = whole
				break
			}
		}
		parts = append(parts, partOf(lines[:n]))
		lines, endsParagraph = lines[n:], endsParagraph[n:]
	}
	return parts
}

// maxWeeklyLineBytes leaves room in a message of Discord, even if each character needs an escape.
const maxWeeklyLineBytes = 800

func (w *weeklyText) chatLines() (lines []chatLine) {
	for _, text := range w.lines {
		lines = append(lines, chatLine{text: clip(text, maxWeeklyLineBytes)})
	}
	return lines
}

// weeklyLink returns the address of the availability on the page, or "".
func (m message) weeklyLink() string {
	if m.page == "" {
		return ""
	}
	return strings.TrimRight(m.page, "/") + "/objectives"
}

// weeklyEmail returns the mail of a weekly message. Another attempt has the same Message-ID.
func (m message) weeklyEmail(from, to netmail.Address) *mail.Msg {
	msg := m.newMail(from, to)
	sum := sha256.Sum256(fmt.Appendln(nil, m.weekly.cluster, to.Address, m.weekly.due.Unix()))
	msg.SetMessageIDWithValue(fmt.Sprintf("binnacle.weekly.%x%s", sum[:16], domainOf(from)))
	msg.Subject(literalHeader("[" + m.title() + "] The week to " + m.weekly.due.Format("Jan 2, 2006")))
	return msg
}
