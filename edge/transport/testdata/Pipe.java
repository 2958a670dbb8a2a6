import java.io.FileInputStream;
import java.io.IOException;
import java.security.KeyStore;
import java.security.Security;
import java.security.cert.CertificateFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManagerFactory;

/**
 * Connects standard input and output to a TLS server. The arguments are a port, a CA file and a protocol.
 * As in gnutls-cli, the input "^renegotiate^" starts a handshake.
 */
public class Pipe {
    public static void main(String[] args) throws Exception {
        // Update the keys after every 64 KiB instead of every 128 GiB.
        Security.setProperty("jdk.tls.keyLimits", "AES/GCM/NoPadding KeyUpdate 2^16");
        KeyStore roots = KeyStore.getInstance(KeyStore.getDefaultType());
        roots.load(null);
        roots.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(new FileInputStream(args[1])));
        TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(roots);
        SSLContext context = SSLContext.getInstance(args[2]);
        context.init(null, trust.getTrustManagers(), null);
        try (SSLSocket socket = (SSLSocket) context.getSocketFactory().createSocket("127.0.0.1", Integer.parseInt(args[0]))) {
            socket.startHandshake();
            Thread sender = new Thread(() -> {
                try {
                    send(socket);
                } catch (IOException e) {
                    e.printStackTrace();
                }
            });
            sender.setDaemon(true);
            sender.start();
            socket.getInputStream().transferTo(System.out);
        }
    }

    private static void send(SSLSocket socket) throws IOException {
        byte[] buffer = new byte[1 << 14];
        for (int n = System.in.read(buffer); n > 0; n = System.in.read(buffer)) {
            if (new String(buffer, 0, n).equals("^renegotiate^\n")) {
                socket.startHandshake();
            } else {
                socket.getOutputStream().write(buffer, 0, n);
            }
        }
    }
}
