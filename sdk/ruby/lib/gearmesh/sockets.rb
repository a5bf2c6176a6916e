require "net/http"
require "openssl"

module Gearmesh
  # The open HTTP connections of a process. Each is used by one thread at a time.
  class Sockets
    def initialize(settings)
      @settings = settings
      @lock = Mutex.new
    end

    # Yields a connection to the node. After any exception it is closed, because a response may still arrive on it.
    def with(node, connect_timeout)
      http = @lock.synchronize { idle[node].pop } || connect(node, connect_timeout)
      response = yield http
      @lock.synchronize { idle[node].push(http) }
      response
    ensure
      close(http) unless response
    end

    # Closes the unused connections to a node. Behind a load balancer, only a new connection reaches another node.
    def leave(node) = @lock.synchronize { idle.delete(node) }&.each { |http| close(http) }

    private

    # A forked child forgets the connections of its parent. Closing them would end their TLS sessions.
    def idle
      @idle = Hash.new { |all, node| all[node] = [] } unless @pid == Process.pid
      @pid = Process.pid
      @idle
    end

    def connect(node, timeout)
      # The third argument turns off the proxy of the environment.
      http = Net::HTTP.new(*node, nil)
      http.open_timeout = timeout
      # A node closes an unused connection after 120 s.
      http.keep_alive_timeout = 60
      http.max_retries = 0
      secure(http) if @settings.tls?
      http.start
    end

    def secure(http)
      http.use_ssl = true
      http.verify_mode = OpenSSL::SSL::VERIFY_PEER
      # With `ca_file`, OpenSSL would also trust the CAs of the system.
      http.cert_store = OpenSSL::X509::Store.new.add_file(@settings["ca"]) unless [nil, "system"].include?(@settings["ca"])
      return unless @settings["cert"]
      http.cert, *http.extra_chain_cert = OpenSSL::X509::Certificate.load_file(@settings["cert"])
      http.key = OpenSSL::PKey.read(File.read(@settings["key"]))
    end

    def close(http)
      http&.finish
    rescue IOError, SystemCallError, OpenSSL::OpenSSLError
      nil
    end
  end
end
