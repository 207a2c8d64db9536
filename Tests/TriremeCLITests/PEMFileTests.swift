// Certificates and keys as editors and shells leave them.
import Foundation
import Testing
import Trireme
import TriremeTLS

@Suite struct PEMFileTests {
    private static let certificate: String = """
        -----BEGIN CERTIFICATE-----
        MIIBMjCB5aADAgECAhRUS2oMWKwmlNTVmy+BEhtO5dN9oTAFBgMrZXAwDzENMAsG
        A1UEAwwEdGVzdDAeFw0yNzAxMDkxNjIwNDVaFw0yNzAyMDgxNjIwNDVaMA8xDTAL
        BgNVBAMMBHRlc3QwKjAFBgMrZXADIQBuk9Uh6uwTosRLpzecam0XxmEMXXQMlFB+
        m2Db6TMEnKNTMFEwHQYDVR0OBBYEFCAgJHhnWnlZgKJb+9sD7iNsUonUMB8GA1Ud
        IwQYMBaAFCAgJHhnWnlZgKJb+9sD7iNsUonUMA8GA1UdEwEB/wQFMAMBAf8wBQYD
        K2VwA0EAIp26K1DAdJY3/cSCM8vyhUIgisJlxFL9pnNhfPOZ0YwADxs6fYBtKFy9
        BEN4MOiUY2YOdMlaxT1Cy+KeDRiiDA==
        -----END CERTIFICATE-----
        """

    private func count(_ text: String) throws -> Int {
        let path: String = NSTemporaryDirectory() + "trireme-\(UUID().uuidString).pem"
        try text.write(toFile: path, atomically: false, encoding: .utf8)
        defer { unlink(path) }
        return try TLSFiles.certificates(path).count
    }

    @Test func aFileFromWindowsWorks() throws {
        let chain: String = Self.certificate + "\n" + Self.certificate
        #expect(try count("\u{FEFF}" + chain.replacing("\n", with: "\r\n")) == 2)
    }

    @Test(arguments: [certificate + certificate, certificate + "\n  " + certificate])
    func aMisplacedLineIsNamed(text: String) {
        let error: TriremeError? = #expect(throws: TriremeError.self) { try count(text) }
        #expect(error?.message.contains("on a line of its own") == true)
    }
}
