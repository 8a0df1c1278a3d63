// tests/unit/api/handler_world.h: a typed request in, a typed answer out, on a whole node.
#pragma once

#include <gtest/gtest.h>

#include <cstring>
#include <memory>
#include <optional>
#include <string>

#include "millrace/api/session.h"
#include "millrace/base/endian.h"
#include "millrace/record/batch_builder.h"
#include "millrace/wire/headers.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"
#include "unit/broker/node_world.h"

namespace millrace::api {

/// One client on one connection of one node, all in virtual time.
class HandlerWorld {
  public:
    explicit HandlerWorld(const metadata::ConfigMap& settings = {}) {
        for (const auto& [key, value] : settings) node.settings[key] = value;
        start();
    }
    /// The node stops and starts; a new connection is open then.
    void restart() {
        session_.reset();
        host_.reset();
        node.stop();
        start();
    }

    /// A new connection in place of the last one.
    void connect(SecurityProtocol protocol) {
        ConnectionFacts facts;
        facts.listener = "PLAINTEXT";
        facts.security = protocol;
        facts.peer_host = "10.0.0.7";
        facts.opened = node.clock.now();
        received_.clear();
        woken_ = false;
        session_ = std::make_unique<Session>(*host_, std::move(facts), [this] { woken_ = true; });
    }

    broker::NodeWorld node;
    std::string client_id = "test";

    /// Nothing when the answer does not come in time.
    template <class Response, class Request>
    std::optional<Response> ask(const Request& request, int16_t version = Request::kMaxVersion,
                                Duration patience = seconds(5)) {
        send(request, version);
        return answer<Response>(version, patience);
    }
    template <class Request>
    void send(const Request& request, int16_t version = Request::kMaxVersion) {
        wire::Writer writer;
        writer.begin_frame();
        const auto key = static_cast<wire::ApiKey>(Request::kApiKey);
        wire::encode_request_head(writer, {key, version, ++correlation_, client_id});
        request.encode(writer, version);
        const Buffer bytes = *writer.finish_frame().flatten();
        for (size_t sent = 0; sent < bytes.size();) {
            const ReceiveRoom room = session_->receive_room();
            const MutableByteView part = room.parts[room.parts[0].size == 0 ? 1 : 0];
            ASSERT_GT(part.size, 0U) << "the session takes no more";
            const size_t count = std::min(part.size, bytes.size() - sent);
            std::memcpy(part.data, bytes.data() + sent, count);
            session_->on_received(count, node.clock.now());
            sent += count;
        }
    }
    /// The next answer of the connection.
    template <class Response>
    std::optional<Response> answer(int16_t version, Duration patience = seconds(5)) {
        const Instant end = node.clock.now() + patience;
        std::optional<Buffer> frame = next_frame();
        while (!frame && node.clock.now() < end) {
            node.run(milliseconds(5));
            frame = next_frame();
        }
        if (!frame) return std::nullopt;
        wire::Reader reader(*frame);
        wire::decode_response_head(reader, static_cast<wire::ApiKey>(Response::kApiKey), version);
        Response response;
        EXPECT_TRUE(response.decode(reader, version) && reader.remaining() == 0)
            << Response::kName << " " << reader.error_text();
        return response;
    }
    bool closed() const { return session_->closing(); }
    /// Until the connection is read again after a throttle; zero where there is none.
    Duration wait_out_throttle() {
        const Instant from = node.clock.now();
        const Instant until = session_->wake_at();
        if (until == Instant::never()) return {};
        EXPECT_EQ(session_->receive_room().size(), 0U) << "nothing is read meanwhile";
        node.run(until - from);
        session_->resume(node.clock.now());
        return node.clock.now() - from;
    }

    const Uuid& topic_id(const std::string& name) {
        return node.node->shard().image().topics.find(name)->id;
    }
    /// One batch with one record for each value.
    BufferChain batch(const std::vector<std::string>& values) {
        record::BatchBuilder builder;
        builder.start({});
        for (const std::string& value : values) {
            record::NewRecord record;
            record.timestamp = node.clock.wall();
            record.value = ByteView(value);
            builder.append(record);
        }
        return BufferChain(builder.finish());
    }

  private:
    void start() {
        node.start();
        host_ = std::make_unique<SessionHost>(&node.node->shard(), SessionHost::Options{});
        connect(SecurityProtocol::Plaintext);
    }
    std::optional<Buffer> next_frame() {
        const bool due = node.clock.now() >= session_->wake_at();
        if (std::exchange(woken_, false) || due) session_->resume(node.clock.now());
        BufferChain output;
        if (session_->take_output(output)) {
            const Result<Buffer> bytes = output.flatten();
            EXPECT_TRUE(bytes.ok()) << bytes.status().to_string();
            session_->on_sent(bytes->size());
            received_ += bytes->text();
        }
        if (received_.size() < 4) return std::nullopt;
        const auto* const prefix = reinterpret_cast<const uint8_t*>(received_.data());
        const auto size = static_cast<size_t>(load_big<int32_t>(prefix));
        if (received_.size() < 4 + size) return std::nullopt;
        Buffer frame = Buffer::copy_of(std::string_view(received_).substr(4, size));
        received_.erase(0, 4 + size);
        return frame;
    }

    std::unique_ptr<SessionHost> host_;  // both go before the node
    std::unique_ptr<Session> session_;
    std::string received_;
    int32_t correlation_ = 0;
    bool woken_ = false;
};

}  // namespace millrace::api
