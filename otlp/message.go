package otlp

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
)

// A transportStream is what gRPC reads messages from. RecvMsg would read and inflate a whole message in memory
// that no budget can count.
type transportStream interface {
	ReadMessageHeader(header []byte) error
	// Read returns exactly n bytes, and lets the sender send as many without a pause.
	Read(n int) (mem.BufferSlice, error)
	RecvCompress() string
}

// largestPiece bounds what gRPC holds of a message. It allows 80 Mbit/s over a round trip of 100 ms.
const largestPiece = 1 << 20

// readMessage is read for the message of a gRPC call.
//
// Source: gRPC, "gRPC over HTTP2", Length-Prefixed-Message.
func (p *bodyPool) readMessage(ctx context.Context, limit int64, sh *share) ([]byte, error) {
	stream, ok := grpc.ServerTransportStreamFromContext(ctx).(transportStream)
	if !ok {
		return nil, errors.New("BUG: this version of gRPC does not let a message be read in pieces")
	}
	if err := sh.grow(ctx, firstRead); err != nil { // the window of the stream
		return nil, err
	}
	var header [5]byte
	if err := stream.ReadMessageHeader(header[:]); err != nil {
		return nil, classifyReceive(err)
	}
	size := int64(binary.BigEndian.Uint32(header[1:]))
	if size > limit {
		return nil, refuse(tooLarge, "the message has %d bytes, more than %d: send smaller batches", size, limit)
	}
	encoding := "identity"
	if isCompressed := header[0] != 0; isCompressed {
		encoding = stream.RecvCompress()
	}
	m := &message{stream: stream, left: int(size), next: firstRead}
	defer m.piece.Close()
	return p.inflate(ctx, m, encoding, limit, sh)
}

// A message reads the bytes of one. Its pieces double, so a sender cannot take much more memory than it has filled.
type message struct {
	stream     transportStream
	piece      mem.Reader
	left, next int
}

func (m *message) Read(p []byte) (int, error) {
	if m.piece.Remaining() > 0 {
		return m.piece.Read(p)
	}
	if m.left == 0 {
		return 0, io.EOF
	}
	size := min(m.left, m.next)
	piece, err := m.stream.Read(size)
	if err != nil {
		return 0, classifyReceive(err)
	}
	m.piece.Reset(piece)
	piece.Free() // The reader has its own reference.
	m.left -= size
	m.next = min(2*m.next, largestPiece)
	return m.piece.Read(p)
}
