package gearmesh;

import static java.util.concurrent.TimeUnit.SECONDS;

import com.google.protobuf.ByteString;
import gearmesh.v1.Blob;
import gearmesh.v1.DownloadPayloadRequest;
import gearmesh.v1.PayloadServiceGrpc;
import gearmesh.v1.UploadPayloadRequest;
import io.grpc.Channel;
import io.grpc.Status;
import io.grpc.StatusException;
import java.security.MessageDigest;
import java.util.Optional;
import java.util.concurrent.TimeoutException;

/** Transfers of payloads and results that are too large for a message. */
final class Blobs {
  /** Larger content is uploaded. */
  static final int INLINE_BYTES = 256 * 1024;
  private static final int CHUNK_BYTES = 128 * 1024;
  /** A transfer without progress for this time continues at another node. */
  private static final long SILENCE_SECONDS = 10;

  private Blobs() {}

  /** Returns true if a transfer should be repeated: also at the limits that pass by themselves. */
  static boolean isTemporary(GearmeshException error) {
    return Call.isTemporary(error) || (error.is("LIMIT_REACHED") && (error.retryMs > 0 || error.limit().equals("slow-reader-ms")));
  }

  /** Makes one try. */
  static Blob upload(Channel channel, ByteString bytes) throws InterruptedException, TimeoutException, StatusException {
    var stream = PayloadServiceGrpc.newBlockingV2Stub(channel).uploadPayload();
    try {
      boolean isOpen = stream.write(UploadPayloadRequest.newBuilder().setSize(bytes.size()).build(), SILENCE_SECONDS, SECONDS);
      for (int at = 0; isOpen && at < bytes.size(); at += CHUNK_BYTES) {
        ByteString chunk = bytes.substring(at, Math.min(at + CHUNK_BYTES, bytes.size()));
        isOpen = stream.write(UploadPayloadRequest.newBuilder().setData(chunk).build(), SILENCE_SECONDS, SECONDS);
      }
      stream.halfClose();
      // The buffers on the way can hold a megabyte, and a majority must sync the file.
      var response = stream.read(3 * SILENCE_SECONDS, SECONDS);
      if (response == null) throw Status.UNAVAILABLE.withDescription("the upload has ended without an answer").asException();
      return response.getBlob();
    } finally {
      stream.cancel("the upload has ended", null);
    }
  }

  /** Returns the checked content. A broken download continues at its offset, and a damaged one begins again. */
  static ByteString download(Call call, DownloadPayloadRequest.Builder request, Blob blob) {
    for (int tries = 0; tries < 3; tries++) {
      var received = ByteString.newOutput();
      Optional<ByteString> content = call.repeating(Blobs::isTemporary).run(channel -> {
        var stream = PayloadServiceGrpc.newBlockingV2Stub(channel).downloadPayload(request.setOffset(received.size()).build());
        try {
          for (var part = stream.read(SILENCE_SECONDS, SECONDS); part != null; part = stream.read(SILENCE_SECONDS, SECONDS)) {
            part.getData().writeTo(received);
            if (!part.getData().isEmpty()) call.progressed();
          }
        } finally {
          stream.cancel("the download has ended", null);
        }
        ByteString all = received.toByteString();
        var sha256 = MessageDigest.getInstance("SHA-256");
        all.asReadOnlyByteBufferList().forEach(sha256::update);
        return ByteString.copyFrom(sha256.digest()).equals(blob.getSha256()) ? Optional.of(all) : Optional.empty();
      });
      if (content.isPresent()) return content.get();
    }
    throw new GearmeshException(Status.Code.DATA_LOSS, "DATA_LOSS", "three downloads had a wrong SHA-256", null);
  }
}
