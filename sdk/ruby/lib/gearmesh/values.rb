require "json"

module Gearmesh
  # The inputs and results of plain jobs.
  module Values
    JSON_TYPE = "application/json"
    # The content type of a result that holds only the cause for which the true result could not be sent.
    INVALID_RESULT = "application/vnd.gearmesh.invalid-result"
    DEPTH_MAX = 100

    class << self
      # Returns JSON. Raises an ArgumentError with the path of a value that JSON would change, such as a Time or a record.
      def encode(value, name)
        check(value, name, 1)
        JSON.generate(value)
      rescue JSON::JSONError, EncodingError => e
        raise ArgumentError, "#{name} cannot be sent as JSON: #{e.message}"
      end

      # Returns the value of JSON. Other content is returned as a string, which is binary unless it is UTF-8.
      def decode(bytes, type)
        text = bytes.dup.force_encoding(Encoding::UTF_8)
        return JSON.parse(text, max_nesting: 1000) if type.to_s.match?(%r{\Aapplication/([\w.-]+\+)?json\b}i)
        text.valid_encoding? ? text : text.b
      end

      # Returns at most `bytes` of any string as valid UTF-8.
      def text(string, bytes)
        string = string.encoding == Encoding::BINARY ? string.dup.force_encoding(Encoding::UTF_8) : string
        string.encode(Encoding::UTF_8, invalid: :replace, undef: :replace).scrub.byteslice(0, bytes).scrub("")
      end

      private

      def check(value, path, depth)
        raise ArgumentError, "#{path[0, 80]}… is nested more than #{DEPTH_MAX} times, or contains itself" if depth > DEPTH_MAX
        case value
        when nil, true, false, Integer, Float, String, Symbol then nil
        when Array then value.each_with_index { |item, index| check(item, "#{path}[#{index}]", depth + 1) }
        when Hash then check_hash(value, path, depth)
        else raise ArgumentError, "#{path} is a #{value.class}, which JSON would change: convert it, for example with as_json"
        end
      end

      def check_hash(hash, path, depth)
        names = hash.keys.filter_map { |key| key.to_s if key.is_a?(String) || key.is_a?(Symbol) }
        raise ArgumentError, "#{path} needs distinct strings or symbols as its keys" if names.uniq.size < hash.size
        hash.each { |key, item| check(item, "#{path}.#{key}", depth + 1) }
      end
    end
  end
end
