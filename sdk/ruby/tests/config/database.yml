production:
  adapter: sqlite3
  database: <%= ENV["STATE"] %>/shop.sqlite3
  pool: <%= ENV["POOL"] || ENV.fetch("RAILS_MAX_THREADS", 5) %>
  timeout: 60000
