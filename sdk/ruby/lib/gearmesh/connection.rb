require "json"
require "time"
require_relative "errors"
require_relative "settings"
require_relative "sockets"

module Gearmesh
  # Sends calls of the HTTP API to one node, and moves to the next when it fails. Every call must be safe to repeat.
  class Connection
    # Seconds of silence after which a node is left. They double while all nodes are that slow.
    PATIENCE = 1.0
    # Each such part of a body adds a second, in which the cluster stores it.
    BYTES_PER_SECOND = 4_000_000
    BROKEN = [IOError, SystemCallError, SocketError, Net::OpenTimeout, Net::ReadTimeout, Net::WriteTimeout, Net::HTTPBadResponse,
              Net::HTTPHeaderSyntaxError, OpenSSL::SSL::SSLError].freeze

    attr_reader :settings

    # Returns the JSON of a response, which must have the field `name`.
    def self.parse(response, name)
      body = fields(response)
      body.key?(name) ? body : raise(Error.new("UNAVAILABLE", "the response is not from the HTTP port of a node", maybe_applied: true))
    end

    # Returns the fields of a response, or none unless it is an object in JSON.
    def self.fields(response)
      Hash.try_convert(JSON.parse(response.body.to_s)) || {}
    rescue JSON::ParserError
      {}
    end

    def initialize(settings)
      @settings = settings
      @sockets = Sockets.new(settings)
      # The order is random, so that the processes of a lost node spread over all others.
      @nodes = settings.nodes.shuffle(random: Random.new)
      @current = 0
    end

    def get(path, query = {}) = repeat(Net::HTTP::Get, target(path, query, 0), nil, nil, 0)

    # Returns a response with the status 2xx or 422, or raises an Error. `wait`: seconds for which the node may wait on purpose.
    def post(path, query, body = "", type: "application/json", wait: 0)
      repeat(Net::HTTP::Post, target(path, query, wait), body, type, wait + body.bytesize.fdiv(BYTES_PER_SECOND))
    end

    private

    def target(path, query, wait)
      query = { **query, namespace: settings["namespace"], wait: ("#{(wait * 1000).ceil}ms" if wait.positive?) }
      "/v1/#{path}?#{URI.encode_www_form(query.compact).gsub("+", "%20")}"
    end

    def repeat(method, target, body, type, wait)
      deadline = Gearmesh.now + settings.seconds("timeout")
      failures = []
      patience = PATIENCE
      loop do
        started = Gearmesh.now
        @nodes.size.times do
          response = try(request(method, target, type), body, patience, wait, failures)
          return response if response
        end
        raise summary(failures) if Gearmesh.now >= deadline
        patience = [patience * 2, deadline - Gearmesh.now].min.clamp(PATIENCE..) if Gearmesh.now - started >= patience
        sleep((0.025 + Random.new.rand(0.025)) * [failures.size / @nodes.size, 10].min)
      end
    end

    def request(method, target, type)
      token = settings.token
      method.new(target, { "Accept-Encoding" => "identity", "Content-Type" => type,
                           "Authorization" => ("Bearer #{token}" unless token.empty?) }.compact)
    end

    # Returns the response of the current node. After a temporary failure, appends it to `failures`, moves on and returns nil.
    def try(request, body, patience, wait, failures)
      node = @nodes[index = @current]
      response = exchange(node, request, body, patience, wait)
      response.is_a?(Net::HTTPSuccess) || response.code == "422" ? response : raise(rejection(response, failures))
    rescue Error => e
      raise unless e.temporary?
      failures << [node, e]
      @current = (index + 1) % @nodes.size if @current == index
      @sockets.leave(node)
      nil
    end

    def exchange(node, request, body, patience, wait)
      sent = false
      @sockets.with(node, patience) do |http|
        sent = true
        http.read_timeout = http.write_timeout = patience + wait
        response = http.request(request, body)
        # Net::HTTP accepts a body that the end of the connection has cut.
        response.body.to_s.bytesize < response.content_length.to_i ? raise(EOFError, "the response is incomplete") : response
      end
    rescue *BROKEN => e
      raise Error.new("UNAVAILABLE", e.message, maybe_applied: sent)
    end

    def rejection(response, failures)
      body = Connection.fields(response)
      reason = body["reason"] || (response.is_a?(Net::HTTPServerError) ? "UNAVAILABLE" : "HTTP_#{response.code}")
      # The status of a proxy can replace the response to an applied call. An id that is too old is rejected with UNKNOWN, because the
      # node cannot know about earlier calls, but `failures` has them all.
      in_doubt = !body.key?("reason") || (body["outcome"] == "UNKNOWN" && reason != "ID_TOO_OLD")
      Error.new(reason, body["message"] || response.message,
                maybe_applied: in_doubt || failures.any? { |_, error| error.maybe_applied? }, temporary: response.key?("Retry-After"),
                node_time: (Time.httpdate(response["Date"]) if reason.start_with?("ID_") && response["Date"]))
    end

    def summary(failures)
      causes = failures.to_h.map { |node, error| "#{node.join(":")}: #{error.message.delete_prefix("UNAVAILABLE: ")}" }.join("; ")
      Error.new(failures.last.last.reason, "no node has served the call in #{settings.seconds("timeout")} s: #{causes}",
                maybe_applied: failures.any? { |_, error| error.maybe_applied? }, temporary: true)
    end
  end
end
