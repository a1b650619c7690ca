package dev.quorate;

import io.grpc.netty.shaded.io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContextBuilder;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslProvider;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.List;
import java.util.regex.Pattern;

/** PEM files, each of which may be null. Each connection reads them, so they can be renewed. */
record Tls(Path authority, Path certificate, Path key) {
  private static final Pattern PKCS8 = Pattern.compile("-----BEGIN PRIVATE KEY-----([^-]+)");

  boolean isGiven() {
    return authority != null || certificate != null;
  }

  SslContext read() throws IOException, GeneralSecurityException {
    // Netty's own provider lacks Ed25519, which the servers accept.
    var context = GrpcSslContexts.configure(SslContextBuilder.forClient(), SslProvider.JDK);
    if (authority != null) {
      context.trustManager(authority.toFile());
    }
    if (certificate != null) {
      List<X509Certificate> chain = readChain();
      context.keyManager(readKey(chain.getFirst().getPublicKey()), chain);
    }
    return context.build();
  }

  private List<X509Certificate> readChain() throws IOException, GeneralSecurityException {
    try (var file = Files.newInputStream(certificate)) {
      var chain = CertificateFactory.getInstance("X.509").generateCertificates(file);
      if (chain.isEmpty()) {
        throw new GeneralSecurityException(certificate + " has no certificate");
      }
      return chain.stream().map(X509Certificate.class::cast).toList();
    }
  }

  private PrivateKey readKey(PublicKey certified) throws IOException, GeneralSecurityException {
    var pem = PKCS8.matcher(Files.readString(key));
    if (!pem.find()) {
      throw new GeneralSecurityException(key + " has no unencrypted PKCS #8 key");
    }
    var encoded = new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(pem.group(1)));
    String mismatch = key + " is not the key of " + certificate;
    try {
      PrivateKey found = KeyFactory.getInstance(certified.getAlgorithm()).generatePrivate(encoded);
      if (arePair(found, certified)) {
        return found;
      }
    } catch (GeneralSecurityException e) {
      throw new GeneralSecurityException(mismatch, e);
    }
    throw new GeneralSecurityException(mismatch);
  }

  /** Otherwise the mistake would show only as a server that hangs up. */
  private static boolean arePair(PrivateKey key, PublicKey certified)
      throws GeneralSecurityException {
    var signature =
        Signature.getInstance(
            switch (key.getAlgorithm()) {
              case "RSA" -> "SHA256withRSA";
              case "EC" -> "SHA256withECDSA";
              default -> key.getAlgorithm();
            });
    signature.initSign(key);
    byte[] signed = signature.sign();
    signature.initVerify(certified);
    return signature.verify(signed);
  }
}
