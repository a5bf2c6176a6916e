# The calls of generated-clients.test.ts with the client for Ruby.
require 'openapi_client'

OpenapiClient.configure.host = ARGV[0]
OpenapiClient.configure.logger = Logger.new($stderr)
OpenapiClient.configure.temp_folder_path = '.'
api = OpenapiClient::DefaultApi.new

puts "json #{File.read(api.run_job('echo', body: '{"to":"ada"}', content_type: 'application/json', key: 'ruby').path)}"
puts "binary #{File.binread(api.run_job('echo', body: (0..255).to_a.pack('C*')).path).unpack1('H*')}"

begin
  puts "result #{api.run_job('ruby', wait: '10ms', meta: { 'meta.order' => '1 & 7', 'meta.shop' => 'a=b, c' })}"
rescue OpenapiClient::ApiError => e
  puts "unfinished #{e.code} #{e.response_headers['Gearmesh-Job']}"
end

_, _, headers = api.lease_job_with_http_info(%w[other ruby])
id = headers['Gearmesh-Job']
api.complete_job(id, headers['Gearmesh-Lease'].to_i, body: '[1]', content_type: 'application/json')
job = api.get_job(id)
puts "leased #{id} #{job.state} #{job.result_content_type}"
puts "meta #{job.metadata.transform_keys(&:to_s).values_at('order', 'shop').join('|')}"

ids = Array.new(2) { api.submit_job('ruby', body: 'next').id }
_, _, headers = api.lease_job_with_http_info(['ruby'])
done = OpenapiClient::NewOutcome.new(id: ids[0], lease: headers['Gearmesh-Lease'].to_i, kind: 'done', result: 'ok')
reported = api.report_outcomes(_next: ['ruby'], new_outcome: [done])
puts "reported #{reported.outcomes[0].accepted} #{reported.jobs[0].payload}"
