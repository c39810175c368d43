package notify

import (
	"encoding/json"
	"errors"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const formatTelegram = "telegram"

// The limits of a bot.
//
// Source: Telegram's Bot API, "sendMessage", and its FAQ for bots.
const (
	maxTelegramLength = 4096
	// telegramInterval keeps below 20 messages a minute in one group.
	telegramInterval = 3100 * time.Millisecond
	// maxTelegramEntities is the number beyond which Telegram ignores entities. It is not documented.
	maxTelegramEntities = 100
	// maxCodeEntities bounds the entities of one line, so that any alert fits into a message.
	maxCodeEntities = 12
)

// checkTelegramURL refuses a URL that names no chat. Its error does not quote the URL, which has the bot's token.
func checkTelegramURL(u *url.URL) error {
	const form = "want a URL of the form https://api.telegram.org/botTOKEN/sendMessage?chat_id=CHAT"

	switch {
	case strings.HasSuffix(u.Path, "/sendMessage") && u.Query().Get("chat_id") != "":
		return nil
	case hasEscapedAmpersand(u.RawQuery):
		return errors.New(form + ", with & in place of &amp;")
	}
	return errors.New(form)
}

// A chatMove says that a group has become a supergroup, which has another id.
type chatMove struct{ from, to string }

// newChatIn returns the id that Telegram names in the body of a refusal, or "".
func newChatIn(body []byte) string {
	var response struct {
		Parameters struct {
			To int64 `json:"migrate_to_chat_id"`
		} `json:"parameters"`
	}
	if json.Unmarshal(body, &response) != nil || response.Parameters.To == 0 {
		return ""
	}
	return strconv.FormatInt(response.Parameters.To, 10)
}

// followChat notes the new id of the chat in the URL. The move is not stored, because Telegram goes on naming it.
func (r *receiver) followChat(to string) {
	u, err := r.target.address()
	if err != nil {
		return // The next request reports that.
	}
	r.move.Store(&chatMove{from: u.Query().Get("chat_id"), to: to})
	r.log.Warn("the Telegram group has become a supergroup, and messages follow it; set chat_id in the receiver's URL to the new id", "chat_id", to)
}

// presentChat returns the id that has replaced the one in a URL, or "".
func (r *receiver) presentChat(u *url.URL) string {
	if move := r.move.Load(); move != nil && move.from == u.Query().Get("chat_id") {
		return move.to
	}
	return ""
}

// movedChat returns a sentence while the URL names a chat that has moved, and otherwise "".
func (r *receiver) movedChat() string {
	u, err := r.target.address()
	if err != nil || r.presentChat(u) == "" {
		return ""
	}
	where := "Its URL"
	if r.target.urlFile != "" {
		where = "The file with its URL"
	}
	return where + " is out of date, because the group has become a supergroup. Messages follow it: set chat_id to " + r.presentChat(u) + "."
}

// moveTelegramChat moves the chat and its topic from the query of a URL into a message's body.
func (r *receiver) moveTelegramChat(u *url.URL, body object) {
	query := u.Query()
	if id := r.presentChat(u); id != "" {
		query.Set("chat_id", id)
	}
	for _, name := range []string{"chat_id", "message_thread_id"} {
		value := query.Get(name)
		if number, err := strconv.ParseInt(value, 10, 64); err == nil {
			body[name] = number
		} else if value != "" {
			body[name] = value
		}
		query.Del(name)
	}
	u.RawQuery = query.Encode()
}

// telegram is the body of sendMessage, without the chat. It has no parse_mode, so no text is read as markup.
func (m message) telegram() any {
	t := m.telegramText()
	return object{
		"text":                 t.text,
		"entities":             t.entities,
		"link_preview_options": object{"is_disabled": true},
	}
}

func (m message) fitsTelegram() bool {
	t := m.telegramText()
	return t.length <= maxTelegramLength && len(t.entities) <= maxTelegramEntities
}

// telegramText has its links as plain URLs. Telegram refuses a message whose link entity has a local host name.
func (m message) telegramText() (t styledText) {
	for _, l := range m.lines() {
		if l.lead() != "" {
			t.add(l.sign())
			t.addBold(l.lead())
			t.add(" ")
		}
		t.addLiteral(l.text)
		if link := m.ownLink(l); link != "" {
			t.add(" " + link)
		}
		t.add("\n")
	}
	t.addLiteral(m.title())
	if link := m.footer(); link != "" {
		t.add(" · " + m.footerLabel() + ": " + link)
	}
	return t
}

// styledText is a text with Telegram's entities. Lengths and offsets are in UTF-16 code units.
type styledText struct {
	text     string
	length   int
	entities []entity
}

type entity struct {
	Type   string `json:"type"`
	Offset int    `json:"offset"`
	Length int    `json:"length"`
}

func (t *styledText) add(text string) {
	t.text += text
	t.length += utf16Length(text)
}

func (t *styledText) addBold(text string) {
	t.entities = append(t.entities, entity{Type: "bold", Offset: t.length, Length: utf16Length(text)})
	t.add(text)
}

// addLiteral adds a line, and marks each word that is not plain as code. Outside of code, Telegram
// turns @name into a mention, /orders into a command and example.com into a link.
func (t *styledText) addLiteral(line string) {
	var code []entity
	offset := t.length
	for word := range strings.SplitSeq(line, " ") {
		length := utf16Length(word)
		switch {
		case word == "" || isPlainWord(word):
		case len(code) == maxCodeEntities:
			last := &code[len(code)-1]
			last.Length = offset + length - last.Offset
		default:
			code = append(code, entity{Type: "code", Offset: offset, Length: length})
		}
		offset += length + len(" ")
	}
	t.entities = append(t.entities, code...)
	t.add(line)
}
