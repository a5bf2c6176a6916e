require "uri"

module Gearmesh
  # The nodes, the namespace and the credentials, from a URL and the environment. No message quotes a value, which may be a token.
  class Settings
    VARIABLES = { "token" => "GEARMESH_TOKEN", "token_file" => "GEARMESH_TOKEN_FILE", "ca" => "GEARMESH_TLS_CA",
                  "cert" => "GEARMESH_CLIENT_CERT", "key" => "GEARMESH_CLIENT_KEY" }.freeze
    SECONDS = { "timeout" => 10, "lease" => 30 }.freeze
    OPTIONS = ["namespace", *VARIABLES.keys, *SECONDS.keys].freeze
    URL = %r{\Agearmesh(\+tls)?://([^/?]+)/?(?:\?(.*))?\z}
    NODE = /\A(?:\[([\h:.]+)\]|([\w.-]+))(?::(\d{1,5}))?\z/
    LOOPBACK = /\A(localhost|127(\.\d+){3}|::1)\z/

    # Host and port of each node.
    attr_reader :nodes

    # With `url`, the variables for credentials are ignored, because they may belong to another cluster.
    def initialize(url)
      match = URL.match(url || url_of_environment) or refuse("the URL must have the form gearmesh://HOST:PORT,HOST:PORT?OPTIONS")
      @options = options_of(match[3].to_s, url ? {} : VARIABLES)
      @tls = !match[1].nil? || @options.key?("ca")
      @nodes = match[2].split(",").map { |node| node_of(node) }
      check_credentials
    end

    def [](name) = @options[name]
    def tls? = @tls
    def seconds(name) = Integer(@options.fetch(name, SECONDS[name]).to_s, 10)
    def inspect = "#<#{self.class}>"

    # Reads the file at each call, so that a rotation needs no restart. Returns "" without a token.
    def token
      token = (self["token_file"] ? File.read(self["token_file"]) : self["token"].to_s).strip
      token.b.match?(/[^!-~]/) ? refuse("the token must be one word of ASCII characters") : token
    end

    # The queues of all applications have the same names, so Active Job has no default namespace.
    def require_namespace
      self["namespace"] or refuse("set GEARMESH_NAMESPACE to a name for this application and environment, such as shop-production")
    end

    private

    def variable(name) = ENV.fetch(name, "").strip.then { |value| value unless value.empty? }

    def url_of_environment
      return variable("GEARMESH_URL") if variable("GEARMESH_URL")
      return "gearmesh://127.0.0.1" unless variable("GEARMESH_ENDPOINT")
      refuse("GEARMESH_ENDPOINT names gRPC ports; set GEARMESH_URL to the HTTP ports of the nodes, as in gearmesh://n1:7732,n2:7732")
    end

    def options_of(query, variables)
      given = query.split("&").to_h do |pair|
        name, _, value = pair.partition("=")
        refuse("the URL has an unknown option; the options are #{OPTIONS.join(", ")}") unless OPTIONS.include?(name)
        refuse("the option #{name} must not be empty") if value.empty?
        refuse("the option #{name} must be a whole number of seconds") if SECONDS.key?(name) && !value.match?(/\A[1-9]\d*\z/)
        [name, URI.decode_www_form_component(value.gsub("+", "%2B"))]
      end
      variables = variables.except("token", "token_file") if given.key?("token") || given.key?("token_file")
      variables.merge("namespace" => "GEARMESH_NAMESPACE").transform_values { |name| variable(name) }.compact.merge(given)
    end

    def node_of(text)
      match = NODE.match(text.strip) or refuse("each node in the URL must be HOST or HOST:PORT; a token belongs in GEARMESH_TOKEN")
      [match[1] || match[2], (match[3] || 7732).to_i]
    end

    def check_credentials
      @options.slice("token_file", "ca", "cert", "key").each do |name, path|
        refuse("#{VARIABLES[name]} or the option #{name} must name a readable file") unless File.readable?(path) || path == "system"
      end
      refuse("set either a token or a file with a token") if self["token"] && self["token_file"]
      refuse("a client certificate needs its key, and TLS") unless [0, (2 if tls?)].include?(@options.slice("cert", "key").size)
      return if token.empty? || tls? || nodes.all? { |host, _| LOOPBACK.match?(host) }
      refuse("a token is not sent in plain text to another machine: set GEARMESH_TLS_CA, or use gearmesh+tls://")
    end

    def refuse(problem) = raise(ConfigurationError, "Gearmesh: #{problem}")
  end
end
